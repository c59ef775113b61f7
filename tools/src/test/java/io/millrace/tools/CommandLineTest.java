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
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;
import picocli.CommandLine;

/** Bad input ends in one line and the right exit code, and nothing is done. */
@Timeout(60)
class CommandLineTest {
  @TempDir private Path home;
  private TestTerminal terminal;

  @BeforeEach
  void terminal() {
    terminal = new TestTerminal(home.resolve("cluster"));
  }

  static List<Arguments> wrongCommandLines() {
    return List.of(
        Arguments.of("", "a command is missing"),
        Arguments.of("produc t", "did you mean produce"),
        Arguments.of("produce", "TOPIC is missing: Topic to send to"),
        Arguments.of(
            "produce t --fil x",
            "'--fil' is no option of bin/millrace produce; did you mean --file?"),
        Arguments.of("produce t --output xml", "--output 'xml' is not one of table, json, plain"),
        Arguments.of("produce t --compression brotli", "none, gzip, snappy, lz4, zstd"),
        Arguments.of("produce t --header novalue", "--header 'novalue' is not KEY=VALUE"),
        Arguments.of("produce t --batch-bytes lots", "'lots' is not a size"),
        Arguments.of("produce t --batch-bytes 2m --buffer-bytes 1m", "is below --batch-bytes"),
        Arguments.of("produce t --linger 5", "--linger '5' is not a duration"),
        Arguments.of("produce t --linger 2m", "--linger 2m is not in 0 to 1m"),
        Arguments.of("produce t --delivery-timeout 0", "--delivery-timeout 0 is not in 1ms to 12h"),
        Arguments.of("produce t --delivery-timeout 30000d", "--delivery-timeout 720000h is not in"),
        Arguments.of("produce t --request-timeout 30d", "--request-timeout 720h is not in 1ms"),
        Arguments.of("produce t --batch-bytes 1", "--batch-bytes 1 is not in 256 to 16777216"),
        Arguments.of("produce t --batch-bytes 1g", "--batch-bytes 1073741824 is not in 256"),
        Arguments.of("produce t --rate NaN", "--rate 'NaN' is not a finite number"),
        Arguments.of("produce t --rate 1e999", "--rate '1e999' is not a finite number"),
        Arguments.of("produce t --rate fast", "--rate 'fast' is not a number"),
        Arguments.of("produce t --partition 3000000000", "--partition '3000000000' is above 2147"),
        Arguments.of("produce t --key-separator=", "--key-separator is empty"),
        Arguments.of("produce t --bootstrap nowhere", "'nowhere' is not host:port"),
        Arguments.of("produce t --bootstrap host:99999", "'host:99999' is not host:port"),
        Arguments.of("consume t --from yesterday", "--from 'yesterday' is not earliest"),
        Arguments.of("consume t --format nothing", "--format 'nothing' is not value"),
        Arguments.of("consume t --format %x", "%x is not known; use %k key"),
        Arguments.of("produce t --rate -1", "--rate -1.0 is below 0; leave it out for no limit"),
        Arguments.of("consume t --max -1", "--max -1 is below 1"),
        Arguments.of("consume t --from +999999999-12-31", "--from '+999999999-12-31' is not"),
        Arguments.of("consume t --timeout -5s", "--timeout '-5s' is not a duration"),
        Arguments.of("consume t --group=", "--group '' is no name for a group"),
        Arguments.of("consume t --group a/b", "--group 'a/b' is no name for a group"),
        Arguments.of("consume t --group g --workers 0", "--workers 0 is below 1"),
        Arguments.of("consume t --group g --prefetch -1", "--prefetch -1 is below 1"),
        Arguments.of("consume t --group g --fail-rate 101", "--fail-rate '101' is no percentage"),
        Arguments.of("consume t --group g --ack never", "--ack 'never' is not one of before,"),
        Arguments.of("consume t --group g --from 5", "--from 5 is an offset"),
        Arguments.of("consume t --max 0", "--max 0 is below 1; leave it out to read all"),
        Arguments.of("load --keys 0", "--keys 0 is not in 1 to 1000000"),
        Arguments.of("load --rate -5", "--rate -5.0 is below 0"),
        Arguments.of("load --keys 2000000000", "--keys 2000000000 is not in 1 to 1000000"),
        Arguments.of("load --keys 99999999999", "--keys '99999999999' is above 2147483647"),
        Arguments.of("load --size 1.5k", "--size '1.5k' is not a size"),
        Arguments.of("load --linger 1h", "--linger 1h is not in 0 to 1m"),
        Arguments.of("bench consume --prefetch 0", "--prefetch 0 is below 1"),
        Arguments.of("bench consume --records -4", "--records -4 is below 1"),
        Arguments.of("bench produce --warm-up NaN", "--warm-up 'NaN' is not a finite number"),
        Arguments.of("dlq show t.g.dlq --limit 0", "--limit 0 is below 1; leave it out"),
        Arguments.of("dlq redrive t.g.dlq --limit 0", "--limit 0 is below 1; leave it out"),
        Arguments.of("dlq purge t.g.dlq --limit 0", "--limit 0 is below 1; leave it out"),
        Arguments.of("topics", "'topics' is no command of bin/millrace; did you mean topic? (see:"),
        Arguments.of("consume t --no-retry-topics", "--no-retry-topics needs --group"),
        Arguments.of(
            "group reset g --to-latest", "--topic TOPIC is missing: Whose offsets are set"),
        Arguments.of("dlq redrive t --rate Infinity", "--rate 'Infinity' is not a finite number"),
        Arguments.of(
            "group reset g --topic t --to-time +1000000000-12-31T00:00:00Z", "is not a valid time"),
        Arguments.of("partition reassign t --brokers ,", "--brokers names none"),
        Arguments.of("partition reassign t --brokers 1,2,1", "--brokers 1, 2, 1 names a broker"),
        Arguments.of("partition reassign t --brokers 1,x", "--brokers 'x' is not a whole number"),
        Arguments.of(
            "partition salvage t --partition 0 --accept-loss-from -5",
            "--accept-loss-from -5 is below 0"),
        Arguments.of("load --duration 0", "--duration 0 is no time"),
        Arguments.of("partition recover orders", "'orders' is not TOPIC/PARTITION"),
        Arguments.of("replica rebuild orders/x --broker 1", "'orders/x' is not TOPIC/PARTITION"),
        Arguments.of("replica rebuild orders/0", "--broker N is missing"),
        Arguments.of("bench produce --warm-up 1", "--warm-up 1.0 is not in 0 to below 1"),
        Arguments.of("bench failover --runs 0", "--runs 0 is below 1"),
        Arguments.of("bench failover --rate 0", "--rate 0.0 is not above 0"),
        Arguments.of(
            "bench failover --fault crash", "--fault 'crash' is not one of kill, restart, pause"),
        Arguments.of("bench failover --after 10ms", "--after 10ms is below 1000ms"),
        Arguments.of("bench partitions --partitions 0", "--partitions 0 is not in 1 to 10000"),
        Arguments.of("bench partitions --idle 0", "--idle 0ms is below 1000ms"),
        Arguments.of("bench", "a command is missing after 'bench'"),
        Arguments.of("topic", "a command is missing after 'topic'"),
        Arguments.of("topic alter t", "nothing to change: give --retention-time"),
        Arguments.of("topic delete-records t --before 5", "--before 5 needs --partition"),
        Arguments.of("topic delete-records t --partition 0 --before -5", "--before -5 is below 0"),
        Arguments.of("topic create t --segment-time 0", "--segment-time 0 can not be given"),
        Arguments.of("topic create t --retention-time 99999d", "'99999d' is above 36525d"),
        Arguments.of(
            "topic create t u", "'u' is one argument too many for bin/millrace topic create"),
        Arguments.of("topic creat t", "'creat' is no command of bin/millrace topic; did you mean"),
        Arguments.of(
            "topic xyz", "'xyz' is no command of bin/millrace topic; its commands: create"),
        Arguments.of("topic sizes t --request-timeout 0", "--request-timeout 0 is not in 1ms"),
        Arguments.of("topic sizes t --request-timeout 30d", "--request-timeout 720h is not in"),
        Arguments.of("topic sizes t --request-timeout", "--request-timeout lacks its value, TIME"),
        Arguments.of("topic sizes t --home=", "--home is empty"),
        Arguments.of("topic delete-records t --before 1e3", "--before '1e3' is not a whole number"),
        Arguments.of(
            "topic delete-records t --partition 0 --before 99999999999999999999",
            "--before '99999999999999999999' is above 9223372036854775807"),
        Arguments.of("topic delete-records t --before 1 --all", "exclude each other"),
        Arguments.of("topic delete-records t", "one of these is missing: "),
        Arguments.of("topic route t --key a --key b", "--key is given more than once"),
        Arguments.of("topic sizes --segments", "--segments needs a TOPIC"),
        Arguments.of("log", "a command is missing after 'log'"),
        Arguments.of("log dump", "PATH is missing: A segment"),
        Arguments.of("log dump x --limit 0", "--limit 0 is below 1"),
        Arguments.of("log dump x --broker 2", "--broker 2 is for a partition of the cluster"),
        Arguments.of("log verify x --rate 0", "--rate 0 is below 1; leave it out for no limit"),
        Arguments.of("log dump x --from-index -3", "--from-index -3, --from-offset 0: not below 0"),
        Arguments.of("log dump x --from-index 3 --from-offset 3", "give one of them"),
        Arguments.of("cluster status --bootstrap nowhere", "'nowhere' is not host:port"),
        Arguments.of("cluster start one", "N 'one' is not a whole number"),
        Arguments.of("cluster slow 1", "slow needs --latency, --jitter or --loss"),
        Arguments.of("cluster slow 1 --loss 120%", "--loss 120% is not in 0% to 100%"),
        Arguments.of("cluster slow 1 --latency fast", "'fast' is not a duration"),
        Arguments.of("cluster isolate", "N is missing: Number of the broker"),
        Arguments.of("cluster split", "SIDE/SIDE is missing"),
        Arguments.of("cluster up --brokers 2", "--brokers 2: a cluster has 1, 3 or 5 brokers"),
        Arguments.of("cluster up --heap big", "--heap 'big' is not a heap size"),
        Arguments.of("cluster up --heap 1k", "--heap 1k is below 64m"),
        Arguments.of("cluster up --host=", "--host '' is not an address"),
        Arguments.of("cluster up --java-option Xmx1g", "--java-option 'Xmx1g' is no option"),
        Arguments.of("cluster up --timeout 40000d", "--timeout '40000d' is above 36525d"),
        Arguments.of("cluster stop", "N is missing: Number of the broker"),
        Arguments.of("cluster kill 99999999999", "N '99999999999' is above 2147483647"),
        Arguments.of("topic create bad!name", "'!' at position 3"),
        Arguments.of("topic create t --partitions 0", "--partitions 0 is not in 1 to 1000"),
        Arguments.of("topic create t --partitions -1", "--partitions -1 is not in 1 to 1000"),
        Arguments.of("topic create t --replicas 0", "--replicas 0 is not in 1, 3 or 5"),
        Arguments.of(
            "topic create t --fsync-interval 0s", "--fsync-interval 0 is not in 1 to 60000"),
        Arguments.of("topic create t --segment-bytes 0", "--segment-bytes 0 is not in 65536 to"),
        Arguments.of("topic create t --max-record-bytes 0", "--max-record-bytes 0 is not in 1024"),
        Arguments.of("load --partitions 0", "--partitions 0 is not in 1 to 1000"),
        Arguments.of("bench produce --replicas 0", "--replicas 0 is not in 1, 3 or 5"),
        Arguments.of("quickstart --lines 5", "--lines 5 is too few"),
        Arguments.of("quickstart --lines 2000000000", "--lines 2000000000 is above 1000000"));
  }

  @ParameterizedTest(name = "millrace {0}")
  @MethodSource("wrongCommandLines")
  void isExitCodeTwoAndOneLine(String line, String expected) {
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
        Arguments.of("log verify nowhere", "no such file: nowhere"),
        Arguments.of("bench partitions", "there is no cluster in"),
        Arguments.of("broker start --config nowhere.properties", "nowhere.properties"),
        Arguments.of("broker format --config nowhere.properties", "nowhere.properties"),
        Arguments.of("produce t --file nowhere.txt", "--file nowhere.txt can not be read"));
  }

  @ParameterizedTest(name = "millrace {0}")
  @MethodSource("withoutACluster")
  void isExitCodeOneAndOneLine(String line, String expected) {
    TestTerminal.Finished finished = terminal.run(line.split(" "));

    assertThat(finished.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(finished.errorLines()).hasSize(1);
    assertThat(finished.err()).startsWith("millrace: ").contains(expected);
    assertThat(finished.out()).isEmpty();
  }

  /** However odd the value is: it is named, cut short where it is long, in one line. */
  @ParameterizedTest
  @MethodSource("oddValues")
  void oddValuesAreOneLine(String value) {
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
  void aFileIsNoHome() throws IOException {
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
  void unreachableBrokersAreNamed() throws IOException {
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
  void withoutAClusterTheHomeIsNamedAndNobodyWaitsLong() {

    TestTerminal.Finished finished =
        terminal.run("topic", "list", "--request-timeout", "1s", "--quiet");

    assertThat(finished.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(finished.errorLines()).hasSize(1);
    assertThat(finished.err())
        .contains("there is no cluster in " + home.resolve("cluster"), "millrace cluster up");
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
  void aDamagedClusterFileIsNamed(String text, String why) throws IOException {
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
  void helpIsExitCodeZeroAndOnStandardOutput() {
    TestTerminal.Finished finished = terminal.run("produce", "--help");

    assertThat(finished.exitCode()).isEqualTo(ExitCodes.OK);
    assertThat(finished.out()).contains("Usage: bin/millrace produce", "--key-separator=TEXT");
    assertThat(finished.err()).isEmpty();
  }

  @Test
  void versionNamesTheJava() {
    TestTerminal.Finished finished = terminal.run("--version");

    assertThat(finished.exitCode()).isEqualTo(ExitCodes.OK);
    assertThat(finished.out()).startsWith("millrace ").contains("Java ");
  }

  @Test
  void bootstrapOfTheEnvironmentIsChecked() {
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
}
