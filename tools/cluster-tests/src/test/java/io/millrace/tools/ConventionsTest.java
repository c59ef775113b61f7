package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.PartitionSelector;
import io.millrace.tools.cli.Terminal;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import picocli.CommandLine;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;
import picocli.CommandLine.ParameterException;

/** Holds every command to the conventions in docs/reference/command-line.md. */
class ConventionsTest {
  private static final List<CommandSpec> COMMANDS = withDescendants(root()).toList();

  private static CommandLine root(String... args) {
    return MillraceCommand.commandLine(new CommandContext(Terminal.system()), args);
  }

  private static Stream<CommandSpec> withDescendants(CommandLine command) {
    return Stream.concat(
        Stream.of(command.getCommandSpec()),
        command.getSubcommands().values().stream().flatMap(ConventionsTest::withDescendants));
  }

  /** Checks a rule for the visible options that a filter selects. There must be some. */
  private static void require(Predicate<OptionSpec> filter, Predicate<OptionSpec> rule) {
    List<String> violations = new ArrayList<>();
    int checked = 0;
    for (CommandSpec command : COMMANDS) {
      for (OptionSpec option : command.options()) {
        if (!option.hidden() && filter.test(option)) {
          checked++;
          if (!rule.test(option)) {
            violations.add(command.qualifiedName() + " " + option.longestName());
          }
        }
      }
    }
    assertThat(checked).isPositive();
    assertThat(violations).isEmpty();
  }

  private static Predicate<OptionSpec> named(String pattern) {
    return option -> Stream.of(option.names()).anyMatch(name -> name.matches(pattern));
  }

  private static Predicate<OptionSpec> described(String pattern) {
    return option -> String.join(" ", option.description()).matches("(?is)" + pattern);
  }

  private static boolean isFlag(OptionSpec option) {
    return option.arity().max() == 0;
  }

  private static boolean isNumber(OptionSpec option) {
    return Set.of(int.class, long.class, Integer.class, Long.class).contains(option.type())
        && option.paramLabel().equals("N");
  }

  @Test
  void aDryRunIsCalledDryRun() {
    require(
        ConventionsTest::isFlag,
        named("--(unsafe|execute|commit|confirm|yes|preview|plan|simulate|no-?op|dryrun)")
            .negate());
    require(named("--dry-run|--apply"), ConventionsTest::isFlag);
    assertThat(COMMANDS)
        .filteredOn(command -> command.findOption("--apply") != null)
        .isNotEmpty()
        .allMatch(command -> command.findOption("--dry-run") != null);
  }

  @Test
  void aNumberOfRecordsIsCalledCount() {
    require(named("--count"), ConventionsTest::isNumber);
    require(
        option -> !isFlag(option),
        named("--(max|limit|lines|messages|(max-|num-)?records)").negate());
    require(
        described("(stop after N|(maximum )?number of) (records|lines)[.,].*"), named("--count"));
    require(named("--timeout"), option -> option.type() == Duration.class);
  }

  @Test
  void aPluralIsANumberAndAListOfBrokersHasCommas() {
    require(named("--brokers?|--replicas"), ConventionsTest::isNumber);
    require(
        described(".*brokers.*")
            .and(option -> option.auxiliaryTypes()[0] == Integer.class)
            .and(ArgSpec::isMultiValue),
        option -> option.splitRegex().equals(",") && option.paramLabel().equals("N,..."));
  }

  @Test
  void aPartitionIsPartOfAName() {
    require(option -> true, named("--partition").negate());
    for (CommandSpec command : COMMANDS) {
      if (command.findOption("--partition") != null) {
        assertThat(command.args())
            .as(command.qualifiedName())
            .anyMatch(argument -> argument.paramLabel().matches("[A-Z]+(/P|\\[/P])"));
      }
    }
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      textBlock =
          """
          consume t                | --max 7         | --count   | 7
          consume t                | --max=7         | --count   | 7
          dlq show t               | --limit 7       | --count   | 7
          dlq redrive t            | --limit 7       | --count   | 7
          dlq purge t              | --limit 7       | --count   | 7
          log dump t --records     | --limit 7       | --count   | 7
          quickstart               | --lines 7       | --count   | 7
          bench produce            | --records 7     | --count   | 7
          bench consume            | --records 7     | --count   | 7
          bench queue              | --records 7     | --count   | 7
          bench failover           | --limit 7s      | --timeout | PT7S
          bench partitions         | --limit 7s      | --timeout | PT7S
          partition reassign t     | --brokers 3,1,2 | --to      | [3, 1, 2]
          partition recover t/0    | --unsafe        | --apply   | true
          """)
  void anOldSpellingWorksButIsHidden(String line, String old, String current, String value) {
    CommandSpec command = parse("--quiet " + line + " " + old);

    assertThat((Object) command.findOption(current).getValue()).hasToString(value);
    assertThat(command.commandLine().getUsageMessage()).doesNotContain(old.split("[ =]")[0]);
  }

  @Test
  void onlyTheRenamedOptionIsReplaced() {
    assertThat(parse("cluster up --brokers 3").findOption("--brokers").<Integer>getValue())
        .isEqualTo(3);
    assertThat(parse("consume t --null=--max").findOption("--null").<String>getValue())
        .isEqualTo("--max");
    assertThat(parse("consume -- --max").positionalParameters().get(0).<String>getValue())
        .isEqualTo("--max");
    assertThatThrownBy(() -> parse("dlq purge t --limit 1 --count 9"))
        .isInstanceOf(ParameterException.class)
        .hasMessageContaining("only once");
  }

  @ParameterizedTest
  @CsvSource({
    "produce t",
    "consume t",
    "topic delete-records t --all",
    "group reset g --topic t --to-latest",
    "partition verify t",
    "partition salvage t",
    "partition reassign t --to 1"
  })
  void theOldPartitionOptionSelectsTheSamePartition(String line) {
    CommandSpec command = parse(line + " --partition 3");
    var selector = (PartitionSelector) command.mixins().get("selector").userObject();

    assertThat(selector.select("t")).isEqualTo(new PartitionSelector().select("t/3"));
    assertThat(command.commandLine().getUsageMessage()).doesNotContain("--partition");
  }

  private static CommandSpec parse(String line) {
    List<CommandLine> path = root().parseArgs(line.split(" ")).asCommandLineList();
    return path.get(path.size() - 1).getCommandSpec();
  }
}
