package io.millrace.tools;

import static io.millrace.tools.CommandTree.COMMANDS;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.tools.cli.DryRun;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/** Holds every command to the conventions in docs/reference/command-line.md. */
class ConventionsTest {
  /** The commands that can destroy or skip data. */
  private static final String DESTRUCTIVE =
      """
      topic alter, topic delete, topic delete-records, topic expire-producers, group reset,
      group delete, queue alter, queue retry, queue skip, queue cancel, queue purge, queue delete,
      dlq redrive, dlq purge,
      transaction abort, user delete, acl revoke, partition reassign, partition recover,
      partition salvage, replica rebuild, cluster wipe, backup, restore""";

  /** The commands that only read, add, process or move data, or delete what they have created. */
  private static final String HARMLESS =
      """
      topic create, topic list, topic describe, topic sizes, topic route, produce, consume, where,
      group list, group describe, group why, queue create, queue list, queue describe, queue peek,
      dlq list, dlq show, transaction list, user create, user set-password, user list,
      acl grant, acl list, partition verify, log dump, broker format, broker start,
      client list, broker demote, broker log-level,
      broker reset-admin, broker decommission, cluster up, cluster down, cluster status,
      cluster logs, cluster configure, cluster start, cluster stop, cluster restart, cluster kill,
      cluster pause, cluster resume, cluster add, cluster remove, cluster isolate, cluster split,
      cluster one-way, cluster slow, cluster heal, bench compare, bench consume, bench failover,
      bench partitions, bench produce, bench queue, load, torture, quickstart,
      simulate, example, completion""";

  private static String[] names(String list) {
    return list.split(",\\s+");
  }

  private static Stream<String> commands(Predicate<CommandSpec> filter) {
    return COMMANDS.stream().filter(filter).map(CommandTree::nameOf);
  }

  /** Checks a rule for the visible options that a filter selects. There must be some. */
  private static void require(Predicate<OptionSpec> filter, Predicate<OptionSpec> rule) {
    List<String> violations = new ArrayList<>();
    int checked = 0;
    for (CommandSpec command : COMMANDS) {
      for (OptionSpec option : command.options()) {
        if (filter.test(option)) {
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
  void everyCommandIsClassified() {
    assertThat(commands(command -> command.subcommands().isEmpty()))
        .as("each command must be in DESTRUCTIVE or in HARMLESS")
        .containsExactlyInAnyOrder(names(DESTRUCTIVE + ", " + HARMLESS));
  }

  @Test
  void theCommandIsFoundBehindEveryGlobalOption() throws IOException {
    String launcher = Files.readString(Path.of("../../bin/millrace"));
    List<String> withValue = new ArrayList<>();
    for (OptionSpec option : CommandTree.ROOT.options()) {
      String name = option.longestName();
      String typed = name + (isFlag(option) ? "" : " value") + " broker start";
      assertThat(MillraceCommand.commandWords(typed.split(" ")))
          .as(typed)
          .containsExactly("broker", "start");
      if (!isFlag(option)) {
        withValue.add(name);
      }
    }
    assertThat(launcher).as("command_words").contains(String.join(" | ", withValue) + ")");
  }

  @Test
  void aDestructiveCommandHasADryRun() {
    Predicate<CommandSpec> isDryRun = mixin -> mixin.userObject() instanceof DryRun;
    assertThat(commands(command -> command.mixins().values().stream().anyMatch(isDryRun)))
        .containsExactlyInAnyOrder(names(DESTRUCTIVE));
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
  }
}
