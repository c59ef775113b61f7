package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Terminal;
import java.io.IOException;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import picocli.CommandLine;

/** Invalid input gives one error line and the right exit code, and changes nothing. */
class CommandLineTest {
  @TempDir private Path home;
  private TestTerminal terminal;

  @BeforeEach
  void terminal() {
    terminal = new TestTerminal(home.resolve("cluster"));
  }

  static List<Arguments> wrongCommandLines() {
    return List.of(
        Arguments.of("topic lsit", "did you mean list?"),
        Arguments.of("help consme", "did you mean consume?"),
        Arguments.of("topic produce", "'produce'. The commands are: create, list, describe,"),
        Arguments.of("broker list", "'list'. The commands are: "),
        Arguments.of("consume t --last 1 --from 5m", "--last cannot be used with"),
        Arguments.of("queue peek q --count 101", "between 1 and 100"),
        Arguments.of("produc t", "did you mean produce"),
        Arguments.of("produce", "Missing required parameter: 'TOPIC[/P]'"),
        Arguments.of("produce t --fil x", "did you mean --file"),
        Arguments.of("produce t --output xml", "but was 'xml'"),
        Arguments.of("produce t --compression brotli", "but was 'brotli'"),
        Arguments.of("produce t --header novalue", "--header 'novalue' is not KEY=VALUE"),
        Arguments.of("produce t --batch-bytes lots", "'lots' is not a size"),
        Arguments.of(
            "produce t --batch-bytes 2m --buffer-bytes 1m",
            "--buffer-bytes must be at least 2097152"),
        Arguments.of("produce t --linger 5", "'5' is not a duration"),
        Arguments.of("produce t --linger 2m", "--linger must be between 0 and 1m"),
        Arguments.of(
            "produce t --delivery-timeout 0", "--delivery-timeout must be between 1ms and 12h"),
        Arguments.of("produce t --delivery-timeout 30000d", "--delivery-timeout must be between"),
        Arguments.of("produce t --request-timeout 30d", "--request-timeout must be between 1ms"),
        Arguments.of("produce t --batch-bytes 1", "--batch-bytes must be between 256 and 16777216"),
        Arguments.of("produce t --batch-bytes 1g", "--batch-bytes must be between 256"),
        Arguments.of("produce t --rate NaN", "'NaN' is not a finite number"),
        Arguments.of("produce t --rate 1e999", "'1e999' is not a finite number"),
        Arguments.of("produce t --rate fast", "'fast' is not a finite number"),
        Arguments.of("topic create t --partitions 3000000000", "'3000000000' is not a"),
        Arguments.of("produce t --key-separator=", "must not be empty"),
        Arguments.of("produce t --bootstrap nowhere", "'nowhere' is not host:port"),
        Arguments.of("produce t --bootstrap host:99999", "port must be between 1 and 65535"),
        Arguments.of("consume t --from yesterday", "--from 'yesterday' is not earliest"),
        Arguments.of("consume t --format nothing", "--format 'nothing' is not value"),
        Arguments.of("consume t --format %x", "unknown placeholder '%x'"),
        Arguments.of("produce t --rate -1", "--rate must be at least 0"),
        Arguments.of("consume t --count -1", "--count must be at least 1"),
        Arguments.of("consume t --from +999999999-12-31", "--from '+999999999-12-31' is not"),
        Arguments.of("consume t --timeout -5s", "'-5s' is not a duration"),
        Arguments.of("consume t --group=", "group"),
        Arguments.of("consume t --group a/b", "a/b"),
        Arguments.of("consume t --group g --workers 0", "--workers must be at least 1"),
        Arguments.of("consume t --group g --prefetch -1", "--prefetch must be at least 1"),
        Arguments.of("consume t --group g --fail-rate 101", "'101' is above 100%"),
        Arguments.of("consume t --group g --ack never", "but was 'never'"),
        Arguments.of("consume t --group g --from 5", "--group cannot be used with"),
        Arguments.of("consume t --count 0", "--count must be at least 1"),
        Arguments.of("load --keys 0", "--keys must be between 1 and 1000000"),
        Arguments.of("load --rate -5", "--rate must be at least 0"),
        Arguments.of("load --keys 2000000000", "--keys must be between 1 and 1000000"),
        Arguments.of("load --keys 99999999999", "'99999999999' is not a"),
        Arguments.of("load --size 1.5k", "'1.5k' is not a size"),
        Arguments.of("load --linger 1h", "--linger must be between 0 and 1m"),
        Arguments.of("bench consume --count -4", "--count must be at least 1"),
        Arguments.of("bench produce --warm-up NaN", "'NaN' is not a finite number"),
        Arguments.of("dlq show t.g.dlq --count 0", "--count 0 is below 1; omit it"),
        Arguments.of("dlq redrive t.g.dlq --count 0", "--count 0 is below 1; omit it"),
        Arguments.of("dlq purge t.g.dlq --count 0", "--count 0 is below 1; omit it"),
        Arguments.of("topics", "did you mean topic"),
        Arguments.of("consume t --workers 2", "either --group or --queue"),
        Arguments.of("group reset g --to-latest", "Missing required option: '--topic"),
        Arguments.of("dlq redrive t --rate Infinity", "'Infinity' is not a finite number"),
        Arguments.of(
            "group reset g --topic t --to-time +1000000000-12-31T00:00:00Z", "is not a valid time"),
        Arguments.of("partition reassign t --to ,", "--to is empty"),
        Arguments.of("partition reassign t --to 1,2,1", "--to 1, 2, 1 contains a duplicate"),
        Arguments.of("partition reassign t --to 1,x", "'x' is not a"),
        Arguments.of(
            "partition salvage t/0 --accept-loss-from -5",
            "--accept-loss-from -5 must not be negative"),
        Arguments.of("partition salvage t --accept-loss-from 5", "needs one partition"),
        Arguments.of("partition verify t/x", "'t/x' is not NAME or NAME/PARTITION"),
        Arguments.of("partition reassign t/0 --rebalance", "partition 0 requires --to"),
        Arguments.of("produce t/0,1", "takes one partition of t, not [0, 1]"),
        Arguments.of("produce t --partition=1", "--partition"),
        Arguments.of("consume t/0 --group g", "--group cannot be used with TOPIC/P"),
        Arguments.of("queue skip q --offset 1", "'q' names no partition"),
        Arguments.of("group reset g --topic t --to-offset 1", "such as --topic t/0"),
        Arguments.of("load --duration 0", "--duration must be at least 1ms"),
        Arguments.of("partition recover orders", "'orders' is not TOPIC/PARTITION"),
        Arguments.of("replica rebuild orders/x --broker 1", "'orders/x' is not TOPIC/PARTITION"),
        Arguments.of("replica rebuild orders/0", "Missing required option: '--broker"),
        Arguments.of("bench produce --warm-up 1", "--warm-up must be between 0.0 and 0.99"),
        Arguments.of("bench compare --kafka k:1 --rate 5,fast", "--rate 'fast' is not a positive"),
        Arguments.of("bench compare --kafka k:1 --size 7", "--size must be between 8 and"),
        Arguments.of("bench compare --kafka k:1 --kafka-pids 999999999", "there is no process"),
        Arguments.of("bench failover --runs 0", "--runs must be at least 1"),
        Arguments.of("bench failover --rate 0", "--rate must be at least 10"),
        Arguments.of("bench failover --fault crash", "but was 'crash'"),
        Arguments.of("bench failover --after 10ms", "--after must be at least 1s"),
        Arguments.of("bench partitions --partitions 0", "--partitions must be between 1 and 10000"),
        Arguments.of("bench partitions --idle 0", "--idle must be at least 1s"),
        Arguments.of("bench", "Missing required subcommand"),
        Arguments.of("topic", "Missing required subcommand"),
        Arguments.of("topic alter t", "Nothing to change. Specify --partitions"),
        Arguments.of(
            "topic delete-records t --before 5", "--before 5 needs a partition, such as t/0"),
        Arguments.of("topic delete-records t/0 --before -5", "--before -5 must not be negative"),
        Arguments.of("topic create t --segment-time 5ms", "segment-time 5 ms must be 1000 to"),
        Arguments.of("topic create t --retention-time 99999d", "'99999d' is above 36525d"),
        Arguments.of("topic create t u", "Unmatched argument"),
        Arguments.of("topic creat t", "did you mean create?"),
        Arguments.of("topic create t --xyz", "It takes: TOPIC, --bootstrap,"),
        Arguments.of("consume t -g g --until-end --follow", "--until-end cannot be used with"),
        Arguments.of("topic xyz", "Unmatched argument"),
        Arguments.of(
            "topic sizes t --request-timeout 0", "--request-timeout must be between 1ms and 1d"),
        Arguments.of("topic sizes t --request-timeout 30d", "but is 30d"),
        Arguments.of("topic sizes t --request-timeout", "Missing required parameter for option"),
        Arguments.of("topic sizes t --home=", "--home is empty"),
        Arguments.of("topic delete-records t --before 1e3", "'1e3' is not a"),
        Arguments.of(
            "topic delete-records t/0 --before 99999999999999999999",
            "'99999999999999999999' is not a"),
        Arguments.of("topic delete-records t --before 1 --all", "mutually exclusive"),
        Arguments.of("topic delete-records t", "specify one of these"),
        Arguments.of("topic route t --key a --key b", "should be specified only once"),
        Arguments.of("topic sizes --segments", "--segments needs a TOPIC"),
        Arguments.of("log", "Missing required subcommand: dump"),
        Arguments.of("log dump", "Missing required parameter: 'PATH'"),
        Arguments.of("log dump x --count 0", "--count must be at least 1"),
        Arguments.of("log dump x --broker 2", "--broker requires TOPIC/P"),
        Arguments.of("log dump x --from-index -3", "--from-index must be at least 0"),
        Arguments.of("log dump x --from-index 3 --from-offset 3", "cannot be combined"),
        Arguments.of("cluster status --bootstrap nowhere", "'nowhere' is not host:port"),
        Arguments.of("cluster start one", "'one' is not a"),
        Arguments.of("cluster slow 1", "slow needs --latency, --jitter or --loss"),
        Arguments.of("cluster slow 1 --loss 120%", "'120%' is above 100%"),
        Arguments.of("cluster slow 1 --latency fast", "'fast' is not a duration"),
        Arguments.of("cluster isolate", "Missing required parameter: 'N'"),
        Arguments.of("cluster split", "Missing required parameter: 'SIDE/SIDE'"),
        Arguments.of("cluster up --brokers 2", "--brokers must be 1, 3 or 5"),
        Arguments.of("cluster up --heap big", "--heap must be a size of at least 64m"),
        Arguments.of("cluster up --heap 1k", "--heap must be a size of at least 64m"),
        Arguments.of("cluster up --host=", "--host '' is not an address"),
        Arguments.of("cluster up --java-option Xmx1g", "must start with '-'"),
        Arguments.of("cluster up --timeout 40000d", "'40000d' is above 36525d"),
        Arguments.of("cluster stop", "Missing required parameter: 'N'"),
        Arguments.of("cluster kill 99999999999", "'99999999999' is not a"),
        Arguments.of("topic create bad!name", "contains '!'"),
        Arguments.of("topic create t --partitions 0", "--partitions 0 is not in 1 to 1000"),
        Arguments.of("topic create t --partitions -1", "--partitions -1 is not in 1 to 1000"),
        Arguments.of("topic create t --replicas 0", "--replicas 0 is not in 1, 3 or 5"),
        Arguments.of(
            "topic create t --fsync-interval 0s", "fsync-interval 0 ms must be 1 to 60000 ms"),
        Arguments.of("topic create t --segment-bytes 0", "segment-bytes 0 must be 65536 to"),
        Arguments.of("topic create t --max-record-bytes 0", "max-record-bytes 0 must be 1024"),
        Arguments.of("load --partitions 0", "--partitions 0 is not in 1 to 1000"),
        Arguments.of("bench produce --replicas 0", "--replicas 0 is not in 1, 3 or 5"),
        Arguments.of("quickstart --count 5", "--count must be between 100 and 1000000"),
        Arguments.of("quickstart --count 2000000000", "--count must be between 100 and 1000000"),
        Arguments.of("produce t --delimiter=", "must not be empty"),
        Arguments.of("produce t --whole-file --delimiter x", "mutually exclusive"),
        Arguments.of("produce t --key a --key-separator :", "mutually exclusive"),
        Arguments.of("produce t --format json --null x", "require --format text"),
        Arguments.of(
            "consume t --group g --ack before --count 1", "would lose the prefetched records"),
        Arguments.of("cluster slow 1 --latency 11s", "--latency must be between 0 and 10s"));
  }

  @ParameterizedTest(name = "millrace {0}")
  @MethodSource("wrongCommandLines")
  void usageErrorExitsWithTwo(String line, String expected) {
    TestTerminal.Finished finished = terminal.run(line.isEmpty() ? new String[0] : line.split(" "));

    assertThat(finished.exitCode()).isEqualTo(ExitCodes.USAGE);
    assertThat(finished.errorLines()).hasSize(1);
    assertThat(finished.err()).startsWith("millrace: ").contains(expected);
    assertThat(finished.out()).isEmpty();
    assertThat(home.resolve("cluster")).doesNotExist();
  }

  static List<Arguments> withoutACluster() {
    return List.of(
        Arguments.of("cluster status", "there is no cluster in"),
        Arguments.of("cluster down", "start one with: bin/millrace cluster up"),
        Arguments.of("cluster kill 1", "there is no cluster in"),
        Arguments.of("cluster stop 1", "there is no cluster in"),
        Arguments.of("log dump orders/0", "no such file: orders/0"),
        Arguments.of("cluster up --host no.such.host.invalid", "cannot listen on"),
        Arguments.of("cluster isolate 1", "there is no cluster in"),
        Arguments.of("cluster heal", "there is no cluster in"),
        Arguments.of("bench failover", "there is no cluster in"),
        Arguments.of("log dump nowhere", "no such file: nowhere"),
        Arguments.of("bench partitions", "there is no cluster in"),
        Arguments.of("broker start --config nowhere.properties", "nowhere.properties"),
        Arguments.of("broker format --config nowhere.properties", "nowhere.properties"),
        Arguments.of("produce t --file nowhere.txt", "no such file: nowhere.txt"));
  }

  @ParameterizedTest(name = "millrace {0}")
  @MethodSource("withoutACluster")
  void failureExitsWithOne(String line, String expected) {
    TestTerminal.Finished finished = terminal.run(line.split(" "));

    assertThat(finished.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(finished.errorLines()).hasSize(1);
    assertThat(finished.err()).startsWith("millrace: ").contains(expected);
    assertThat(finished.out()).isEmpty();
  }

  @ParameterizedTest
  @MethodSource("oddValues")
  void unusualValuesGiveOneErrorLine(String value) {
    for (List<String> line :
        List.of(
            List.of("topic", value),
            List.of("topic", "create", "t", value),
            List.of("topic", "create", "t", "--partitions", value),
            List.of("produce", "t", "--linger", value),
            List.of("produce", "t", "--batch-bytes", value),
            List.of("produce", "t", "--compression", value),
            List.of("consume", "t", "--output", value),
            List.of("load", "--rate", value),
            List.of("cluster", "start", value),
            List.of("cluster", "up", "--heap", value),
            List.of("topic", "create", value),
            List.of("replica", "rebuild", value, "--broker", "1"))) {
      TestTerminal.Finished finished = terminal.run(line.toArray(String[]::new));

      assertThat(finished.exitCode()).as("%s", line).isEqualTo(ExitCodes.USAGE);
      assertThat(finished.errorLines()).as("%s", line).hasSize(1);
      assertThat(finished.err()).as("%s", line).startsWith("millrace: ");
      assertThat(finished.out()).isEmpty();
    }
    assertThat(home.resolve("cluster")).doesNotExist();
  }

  static List<String> oddValues() {
    return List.of("", " ", "two words", "x".repeat(300), "a\nb", "'", "\u0000", "%s%n");
  }

  @Test
  void rejectsFileAsHome() throws IOException {
    Path file = Files.writeString(home.resolve("letter"), "mine");

    for (List<String> line :
        List.of(
            List.of("cluster", "up", "--base-port", "23100"),
            List.of("cluster", "status"),
            List.of("cluster", "down"),
            List.of("quickstart", "--base-port", "23100"))) {
      var args = new java.util.ArrayList<>(line);
      args.addAll(List.of("--home", file.toString()));
      TestTerminal.Finished finished = terminal.run(args.toArray(String[]::new));

      assertThat(finished.exitCode()).as("%s", line).isEqualTo(ExitCodes.FAILED);
      assertThat(finished.errorLines()).as("%s", line).hasSize(1);
      assertThat(finished.err()).contains(file + "").contains("is a file");
    }
    assertThat(file).hasContent("mine");
  }

  @Test
  void namesUnreachableBrokers() throws IOException {
    int port;
    try (var socket = new ServerSocket(0)) {
      port = socket.getLocalPort();
    }

    String address = "127.0.0.1:" + port;
    for (TestTerminal.Finished finished :
        List.of(
            terminal.run("topic", "list", "--bootstrap", address, "--request-timeout", "500ms"),
            terminal.run("cluster", "status", "--bootstrap", address, "--quiet"))) {
      assertThat(finished.exitCode()).isEqualTo(ExitCodes.FAILED);
      assertThat(finished.errorLines()).hasSize(1);
      assertThat(finished.err()).contains("no broker responded", address);
      assertThat(finished.out()).isEmpty();
    }
  }

  @Test
  void namesTheHomeIfThereIsNoCluster() {

    TestTerminal.Finished finished =
        terminal.run("topic", "list", "--request-timeout", "1s", "--quiet");

    assertThat(finished.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(finished.errorLines()).hasSize(1);
    assertThat(finished.err())
        .contains("there is no cluster in " + home.resolve("cluster"), "millrace cluster up")
        .doesNotContain("19801");
  }

  static List<Arguments> corruptClusterFiles() {
    String one = "{\"id\":1,\"host\":\"127.0.0.1\",\"port\":19801,\"formatted\":true}";
    String rest = ",\"heap\":\"512m\",\"javaOptions\":[],\"version\":1,\"clusterId\":\"c\"";
    return List.of(
        Arguments.of("", "are required"),
        Arguments.of("{ not json", "at line 1"),
        Arguments.of("[]", "at line 1"),
        Arguments.of("{}", "are required"),
        Arguments.of("{\"brokers\":[]" + rest + "}", "are required"),
        Arguments.of("{\"brokers\":[{}]" + rest + "}", "needs a unique id"),
        Arguments.of("{\"brokers\":[null]" + rest + "}", "needs a unique id"),
        Arguments.of("{\"brokers\":[" + one + "," + one + "]" + rest + "}", "needs a unique id"),
        Arguments.of(
            "{\"brokers\":[" + one.replace("19801", "99999") + "]" + rest + "}",
            "a host and a port"),
        Arguments.of(
            "{\"brokers\":[" + one + "]" + rest.replace("\"heap\":\"512m\",", "") + "}",
            "are required"));
  }

  @ParameterizedTest
  @MethodSource("corruptClusterFiles")
  void reportsCorruptClusterFile(String text, String why) throws IOException {
    Path file = home.resolve("cluster/cluster.json");
    Files.createDirectories(file.getParent());
    Files.writeString(file, text);

    for (String command : List.of("status", "up", "down", "heal")) {
      TestTerminal.Finished finished = terminal.run("cluster", command);

      assertThat(finished.exitCode()).as(command).isEqualTo(ExitCodes.FAILED);
      assertThat(finished.errorLines()).as(command).hasSize(1);
      assertThat(finished.err()).contains("cannot read " + file).contains(why);
    }
    assertThat(file).hasContent(text);
  }

  @Test
  void printsHelpToStandardOutput() {
    TestTerminal.Finished finished = terminal.run("produce", "--help");

    assertThat(finished.exitCode()).isEqualTo(ExitCodes.OK);
    assertThat(finished.out()).contains("Usage: bin/millrace produce", "--key-separator=TEXT");
    assertThat(finished.err()).isEmpty();
  }

  @Test
  void helpListsEveryCommandInOneGroup() {
    String[] sections = terminal.run("--help").out().split("\\R\\R");

    assertThat(sections).hasSize(4);
    assertThat(sections[1]).startsWith("Everyday:\n  quickstart ").contains("\n  produce ");
    assertThat(sections[2]).startsWith("Operate:").contains("\n  cluster ");
    assertThat(sections[3]).startsWith("Study and test:").contains("\n  log ", "\n  torture ");
    CommandLine root = MillraceCommand.commandLine(new CommandContext(Terminal.system()));
    for (String name : root.getSubcommands().keySet()) {
      assertThat(sections).filteredOn(each -> each.contains("\n  " + name + " ")).hasSize(1);
    }
    assertThat(terminal.run("topic", "--help").out())
        .contains("Commands:\n  create ")
        .doesNotContain("Everyday");
  }

  @Test
  void completionCoversEveryGroup() {
    assertThat(terminal.run("completion").out()).contains("produce", "reassign", "torture");
  }

  @Test
  void versionIncludesJavaVersion() {
    TestTerminal.Finished finished = terminal.run("--version");

    assertThat(finished.exitCode()).isEqualTo(ExitCodes.OK);
    assertThat(finished.out()).startsWith("millrace ").contains("Java ");
  }

  @Test
  void homeOptionOverridesBootstrapVariable() {
    var finished =
        terminal.with("MILLRACE_BOOTSTRAP", "nowhere").run("topic", "list", "--home=/no/home");

    assertThat(finished.err()).contains("there is no cluster in /no/home");
  }

  @Test
  void validatesBootstrapVariable() {
    TestTerminal.Finished finished =
        terminal.with("MILLRACE_BOOTSTRAP", "nowhere").run("topic", "list");

    assertThat(finished.exitCode()).isEqualTo(ExitCodes.USAGE);
    assertThat(finished.err()).contains("MILLRACE_BOOTSTRAP: 'nowhere' is not host:port");
  }

  @Test
  void rejectsArgumentThatTheJvmCouldNotDecode() {
    TestTerminal.Finished finished = terminal.run("topic", "route", "t", "--key", "m\uFFFDller");

    assertThat(finished.exitCode()).isEqualTo(ExitCodes.USAGE);
    assertThat(finished.err()).contains("LC_ALL=C.UTF-8");
  }

  @Test
  void doesNotExpandArgumentFiles() throws IOException {
    Path file = Files.writeString(home.resolve("arguments"), "--help");

    assertThat(terminal.run("@" + file).exitCode()).isEqualTo(ExitCodes.USAGE);
  }

  /** A list of subcommands shows only the first string of each description. */
  @Test
  void everyCommandHasAWholeSentenceAsSummaryAndTheGlobalOptions() {
    var commands = new ArrayDeque<CommandLine>();
    commands.add(MillraceCommand.commandLine(new CommandContext(Terminal.system())));
    while (!commands.isEmpty()) {
      CommandLine command = commands.remove();
      assertThat(command.getCommandSpec().usageMessage().description()[0]).endsWith(".");
      assertThat(command.getUsageMessage()).contains("--home", "--output", "--help");
      commands.addAll(command.getSubcommands().values());
    }
  }

  @Test
  void helpNeedsNoOption() {
    assertThat(terminal.run().out()).contains("Everyday:").isEqualTo(terminal.run("help").out());
    assertThat(terminal.run("help", "topic", "create").out()).contains("--partitions");
  }
}
