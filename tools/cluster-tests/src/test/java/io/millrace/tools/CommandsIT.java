package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatExceptionOfType;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.millrace.broker.Broker;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.local.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** The commands against three broker processes. */
class CommandsIT {
  @TempDir private static Path directory;
  @RegisterExtension private static final RunningCluster cluster = new RunningCluster(3);

  @AfterEach
  void restartAllBrokers() {
    cluster.succeed("cluster", "up");
  }

  private static String text(int lines) {
    var text = new StringBuilder();
    for (int i = 0; i < lines; i++) {
      text.append("key-").append(i % 97).append('\t').append("line ").append(i).append('\n');
    }
    return text.toString();
  }

  private static Map<String, List<String>> perKey(String text) {
    var perKey = new HashMap<String, List<String>>();
    text.lines()
        .forEach(
            line -> {
              int tab = line.indexOf('\t');
              perKey
                  .computeIfAbsent(line.substring(0, tab), key -> new ArrayList<>())
                  .add(line.substring(tab + 1));
            });
    return perKey;
  }

  @Test
  void alteringTheReplicasWaitsUntilTheyHaveTheRecords() {
    cluster.succeed("topic", "create", "resized", "--partitions", "2", "--replicas", "1");
    cluster.succeedWith(text(100), "produce", "resized");

    for (int replicas : List.of(3, 3, 1)) {
      JsonObject topic =
          cluster
              .json("topic", "alter", "resized", "--replicas", "" + replicas, "--output", "json")
              .getAsJsonObject();
      assertThat(topic.get("replicas").getAsInt()).isEqualTo(replicas);
      assertThat(topic.get("durability").getAsString()).startsWith("fsync=always");
      for (JsonElement partition : topic.getAsJsonArray("partitions")) {
        assertThat(partition.getAsJsonObject().getAsJsonArray("replicas")).hasSize(replicas);
      }
      assertThat(consumeCount("resized")).isEqualTo(100);
    }
    assertThat(cluster.fail("topic", "alter", "resized", "--replicas", "5"))
        .contains("replicas 5 need as many running brokers, but the cluster has 3 in service");
  }

  private static int leaderOf(String topic, int partition) {
    for (JsonElement each :
        cluster
            .json("topic", "describe", topic, "--output", "json")
            .getAsJsonObject()
            .getAsJsonArray("partitions")) {
      JsonObject described = each.getAsJsonObject();
      if (described.get("partition").getAsInt() == partition
          && !described.get("leader").isJsonNull()) {
        return described.get("leader").getAsInt();
      }
    }
    return 0;
  }

  @Test
  @Tag("faults")
  void deliversLinesOnceAndInOrderWhileLeadersAreKilled() throws Exception {
    cluster.succeed("topic", "create", "kills", "--partitions", "6", "--replicas", "3");
    String text = text(30_000);
    CompletableFuture<TestTerminal.Finished> producing =
        CompletableFuture.supplyAsync(
            () ->
                cluster
                    .terminal()
                    .runWith(text, "produce", "kills", "--key-separator", "\\t", "--rate", "3000"));

    for (int partition = 0; partition < 2; partition++) {
      int wanted = partition;
      await().until(() -> leaderOf("kills", wanted) != 0);
      String victim = Integer.toString(leaderOf("kills", wanted));
      cluster.succeed("cluster", "kill", victim);
      cluster.succeed("cluster", "start", victim);
    }

    TestTerminal.Finished produced = producing.get();
    assertThat(produced.exitCode()).as(produced.err()).isEqualTo(ExitCodes.OK);
    assertThat(produced.err()).contains("30,000 acked, 0 not stored, 0 unknown");
    String back = cluster.succeed("consume", "kills", "--format", "key-value").out();
    assertThat(back.lines().count()).isEqualTo(30_000);
    assertThat(perKey(back)).isEqualTo(perKey(text));
  }

  @Test
  void consumeHonorsStartAndEndOptions() {
    cluster.succeed("topic", "create", "ends", "--partitions", "2", "--replicas", "3");
    cluster.succeedWith("a\nb\nc\nd\n", "produce", "ends/1", "--header", "origin=test");

    assertThat(cluster.succeed("consume", "ends/1").out()).isEqualTo("a\nb\nc\nd\n");
    assertThat(cluster.succeed("consume", "ends/1", "--from", "2").out()).isEqualTo("c\nd\n");
    assertThat(cluster.succeed("consume", "ends/1", "--from", "3").out()).isEqualTo("d\n");
    assertThat(cluster.succeed("consume", "ends/0").out()).isEmpty();
    assertThat(cluster.succeed("consume", "ends/0,1", "--count", "2").out()).isEqualTo("a\nb\n");
    assertThat(consume("--count", "1")).isEqualTo("a\n");
    assertThat(consume("--from", "latest")).isEmpty();
    assertThat(consume("--from", "@0", "--format", "%T/%p:%o %v [%h]", "--count", "2"))
        .isEqualTo("ends/1:0 a [origin=test]\nends/1:1 b [origin=test]\n");
    // On a busy machine, the timeout can end the command before the first record.
    String followed =
        await()
            .until(
                () -> consume("--follow", "--timeout", "1s", "--output", "json"),
                out -> !out.isEmpty());
    assertThat(followed.lines())
        .hasSize(4)
        .allMatch(line -> line.contains("\"headers\":[{\"key\":\"origin\",\"value\":\"test\"}]"));
    assertThat(cluster.fail("consume", "ends/1", "--from", "9"))
        .contains("--from 9 is beyond the high watermark 4 of ends/1");
  }

  private static String consume(String... more) {
    var args = new ArrayList<>(List.of("consume", "ends"));
    args.addAll(List.of(more));
    return cluster.succeed(args.toArray(String[]::new)).out();
  }

  @Test
  void invalidInputGivesOneErrorLine() {
    cluster.succeed(
        "topic",
        "create",
        "small",
        "--partitions",
        "2",
        "--replicas",
        "3",
        "--max-record-bytes",
        "2000");

    assertThat(cluster.fail("produce", "missing")).contains("UNKNOWN_TOPIC").contains("missing");
    assertThat(cluster.fail("consume", "missing")).contains("UNKNOWN_TOPIC").contains("missing");
    assertThat(cluster.fail("produce", "small/2"))
        .contains("topic small has no partition 2; its 2 partitions are 0 to 1");
    assertThat(
            cluster.failWith("k\tv\nno separator\n", "produce", "small", "--key-separator", "\\t"))
        .contains("line 2: no --key-separator '\\t'")
        .contains("only the lines before it were sent");
    assertThat(cluster.failWith("x".repeat(3_000) + "\n", "produce", "small"))
        .contains("RECORD_TOO_LARGE")
        .contains("0 acked, 1 not stored")
        .contains("2000");
    // The limit applies to each record, not to their batch.
    cluster.succeedWith(("y".repeat(90) + "\n").repeat(500), "produce", "small");
    assertThat(cluster.fail("topic", "create", "small")).contains("TOPIC_EXISTS");
    assertThat(cluster.fail("topic", "create", "two", "--replicas", "2"))
        .contains("INVALID_SETTING");
    assertThat(cluster.fail("topic", "create", "five", "--replicas", "5"))
        .contains("NOT_ENOUGH_BROKERS");
    assertThat(consumeCount("small")).isEqualTo(501);
  }

  private static long consumeCount(String topic) {
    return cluster.succeed("consume", topic).out().lines().count();
  }

  @Test
  void topicsAreListedDescribedAndDeleted() {
    cluster.succeed(
        "topic", "create", "described", "--partitions", "3", "--replicas", "3", "--fsync", "os");

    JsonObject described =
        cluster.json("topic", "describe", "described", "--output", "json").getAsJsonObject();
    assertThat(described.get("fsync").getAsString()).isEqualTo("os");
    assertThat(described.get("durability").getAsString()).isNotBlank();
    assertThat(described.getAsJsonArray("partitions")).hasSize(3);
    assertThat(cluster.succeed("topic", "list", "--output", "plain").out())
        .contains("described\t3\t3\tos\n");

    cluster.succeed("topic", "delete", "described");

    assertThat(cluster.succeed("topic", "list", "--output", "plain").out())
        .doesNotContain("described");
  }

  @Test
  void limitsAreAlteredAndRecordsDeleted() {
    cluster.succeed(
        "topic",
        "create",
        "kept",
        "--partitions",
        "2",
        "--replicas",
        "3",
        "--retention-time",
        "7d");
    JsonObject described =
        cluster.json("topic", "describe", "kept", "--output", "json").getAsJsonObject();
    assertThat(described.get("retentionMillis").getAsLong()).isEqualTo(7L * 86_400_000);
    assertThat(described.get("segmentMillis").getAsLong()).isEqualTo(7L * 8_640_000);
    assertThat(described.get("retentionBytes").isJsonNull()).isTrue();
    JsonObject altered =
        cluster
            .json(
                "topic",
                "alter",
                "kept",
                "--retention-time",
                "0",
                "--retention-bytes",
                "100m",
                "--output",
                "json")
            .getAsJsonObject();
    assertThat(altered.get("retentionMillis").isJsonNull()).isTrue();
    assertThat(altered.get("retentionBytes").getAsLong()).isEqualTo(100L << 20);
    assertThat(altered.get("segmentBytes").getAsLong()).isEqualTo(5L << 20);

    cluster.succeedWith(text(100), "produce", "kept");
    assertThat(consumeCount("kept")).isEqualTo(100);
    long end = 0;
    for (JsonElement row :
        cluster
            .json("topic", "delete-records", "kept", "--all", "--output", "json")
            .getAsJsonArray()) {
      end += row.getAsJsonObject().get("logStartOffset").getAsLong();
    }
    assertThat(end).isEqualTo(100);
    assertThat(consumeCount("kept")).isZero();
    assertThat(cluster.fail("topic", "delete-records", "kept/0", "--before", "5000"))
        .contains("OFFSET_OUT_OF_RANGE")
        .contains("5000");
    assertThat(cluster.fail("topic", "delete-records", "kep", "--all"))
        .contains("did you mean kept");
    cluster.succeed("topic", "delete", "kept");
  }

  @Test
  void statusShowsDownAndPausedBrokers() {
    cluster.succeed("topic", "create", "watched", "--partitions", "3", "--replicas", "3");
    cluster.awaitHealthy();

    cluster.succeed("cluster", "kill", "1");
    cluster.succeed("cluster", "pause", "2");
    TestTerminal.Finished status = cluster.run("cluster", "status");

    assertThat(status.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(status.out())
        .containsPattern("1 +down ")
        .containsPattern("2 +paused ")
        .containsPattern("3 +running ")
        .contains("broker 1 does not respond");
    assertThat(cluster.fail("cluster", "kill", "1")).contains("broker 1 is not running");
    assertThat(cluster.fail("cluster", "up")).contains("millrace cluster resume 2");
    cluster.succeed("cluster", "resume", "2");
    assertThat(cluster.fail("cluster", "start", "2")).contains("broker 2 is already running");
  }

  @Test
  void statusWorksWithBootstrapAddresses() {
    cluster.succeed("topic", "create", "elsewhere", "--partitions", "2", "--replicas", "3");
    cluster.awaitHealthy();
    String brokers = "127.0.0.1:" + cluster.basePort() + ",127.0.0.1:" + (cluster.basePort() + 1);
    var machine = new TestTerminal(directory.resolve("none")).with("MILLRACE_BOOTSTRAP", brokers);

    TestTerminal.Finished whole = machine.run("cluster", "status", "--output", "json");

    assertThat(whole.exitCode()).as(whole.out() + whole.err()).isEqualTo(ExitCodes.OK);
    JsonObject status = JsonParser.parseString(whole.out()).getAsJsonObject();
    assertThat(status.getAsJsonArray("brokers")).hasSize(RunningCluster.BROKERS);
    for (JsonElement each : status.getAsJsonArray("brokers")) {
      JsonObject broker = each.getAsJsonObject();
      int port = cluster.basePort() + broker.get("broker").getAsInt() - 1;
      assertThat(broker.get("address").getAsString()).isEqualTo("127.0.0.1:" + port);
      assertThat(broker.get("state").getAsString()).isEqualTo("running");
      assertThat(broker.get("pid").getAsLong()).isPositive();
    }
    assertThat(whole.out()).contains("\"topic\": \"elsewhere\"");

    cluster.succeed("cluster", "kill", "1");
    TestTerminal.Finished degraded = cluster.run("cluster", "status", "--bootstrap", brokers);

    assertThat(degraded.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(degraded.out())
        .containsPattern("1 +unreachable ")
        .containsPattern("2 +running ")
        .contains("broker 1 does not respond");
  }

  /** The pause stands in for a machine that takes long to start the command's JVM. */
  @Test
  @Tag("faults")
  void statusWaitsLongerForItsConnectionThanForAProbe() throws Exception {
    String broker = "127.0.0.1:" + cluster.basePort();
    cluster.succeed("cluster", "pause", "1");
    var status =
        CompletableFuture.supplyAsync(
            () -> cluster.run("cluster", "status", "--bootstrap", broker));
    try {
      assertThatExceptionOfType(TimeoutException.class)
          .isThrownBy(() -> status.get(7, TimeUnit.SECONDS));
    } finally {
      cluster.succeed("cluster", "resume", "1");
    }

    assertThat(status.get().out()).as(status.get().err()).contains("BROKER", broker);
  }

  @Test
  @Tag("faults")
  void wipedBrokerResyncs() {
    assertThat(cluster.fail("cluster", "wipe", "3")).contains("broker 3 is running; stop it first");
    cluster.succeed("topic", "create", "wiped-orders", "--partitions", "2");
    assertThat(cluster.succeed("cluster", "stop", "3").err())
        .contains("broker 3 stopped; start it with: bin/millrace cluster start 3");
    assertThat(cluster.fail("cluster", "stop", "3")).contains("broker 3 is not running");
    cluster.succeed("cluster", "wipe", "3");
    cluster.succeed("cluster", "start", "3");
    cluster.awaitHealthy();

    // A healthy status means that broker 3 votes again, so the cluster survives another failure.
    cluster.succeed("cluster", "kill", "1");
    cluster.succeedWith("a\n", "produce", "wiped-orders");
    cluster.succeed("topic", "delete", "wiped-orders");
  }

  @Test
  void rejectsSecondClusterOnTheSamePorts() {
    assertThat(
            cluster.fail(
                "cluster",
                "up",
                "--home",
                directory.resolve("second").toString(),
                "--base-port",
                Integer.toString(cluster.basePort())))
        .contains("broker 1 cannot listen on 127.0.0.1:" + cluster.basePort())
        .contains("--base-port");
    assertThat(directory.resolve("second")).doesNotExist();
  }

  @Test
  void reportsDataDirectoryOfAnotherBroker() throws IOException {
    cluster.succeed("cluster", "kill", "3");
    Path identity = cluster.home().resolve("broker-3/data/broker.id");
    String own = Files.readString(identity);
    Files.copy(
        cluster.home().resolve("broker-2/data/broker.id"),
        identity,
        java.nio.file.StandardCopyOption.REPLACE_EXISTING);
    try {
      assertThat(cluster.fail("cluster", "start", "3"))
          .contains("broker 3 exited during startup: ")
          .contains("broker.log");
    } finally {
      Files.writeString(identity, own);
    }
  }

  @Test
  @Tag("faults")
  void loadVerifiesRecordsAcrossACrash() throws Exception {
    CompletableFuture<TestTerminal.Finished> load =
        CompletableFuture.supplyAsync(
            () ->
                cluster
                    .terminal()
                    .run(
                        "load",
                        "checked",
                        "--rate",
                        "2000",
                        "--keys",
                        "50",
                        "--partitions",
                        "4",
                        "--duration",
                        "10s",
                        "--output",
                        "json"));
    await().until(() -> topicExists("checked"));
    cluster.succeed("cluster", "kill", "2");
    cluster.succeed("cluster", "start", "2");

    TestTerminal.Finished finished = load.get();

    assertThat(finished.exitCode()).as(finished.out() + finished.err()).isEqualTo(ExitCodes.OK);
    assertThat(finished.out()).contains("\"lost\": 0", "\"duplicated\": 0", "\"reordered\": 0");
    assertThat(finished.out()).contains("ok: every acknowledged record is stored once");

    assertRejected(
        "--partitions is 3, but topic checked already exists with 4", "--partitions", "3");
    assertRejected("--fsync is os, but topic checked already exists with always", "--fsync", "os");
    assertRejected(
        "--retention-time is 3600000, but topic checked already exists with 0",
        "--retention-time",
        "1h");
  }

  private static void assertRejected(String message, String option, String value) {
    TestTerminal.Finished rejected =
        cluster.terminal().run("load", "checked", "--duration", "1s", option, value);
    assertThat(rejected.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(rejected.err()).contains(message);
  }

  private static boolean topicExists(String topic) {
    return cluster.succeed("topic", "list", "--output", "plain").out().contains(topic + "\t");
  }

  @Test
  void groupCommitsExactlyThePrintedRecords() {
    cluster.succeed("topic", "create", "resumed", "--partitions", "1");
    cluster.succeedWith("a\nb\nc\nd\ne\nf\n", "produce", "resumed");
    String[] consume = {"consume", "resumed", "--group", "resuming", "--count", "2"};

    assertThat(cluster.succeed(consume).out()).isEqualTo("a\nb\n");
    assertThat(cluster.succeed(consume).out()).isEqualTo("c\nd\n");
  }

  @Test
  void benchComparesWithAKafkaAddressAndCleansUp() throws IOException {
    Path report = cluster.home().resolve("report");
    LocalCluster local = LocalCluster.open(new ClusterHome(cluster.home()));
    String command =
        "bench compare --rate 200,backlog --backlog 3000 --size 16 --partitions 2 --replicas 1 --fsync off --pairs 2 --duration 200ms --warm-up 0 --output json --kafka %s --kafka-pids %d --report %s";

    JsonElement rows =
        cluster.json(
            command
                .formatted(local.file().kafkaBootstrap(), local.broker(1).pid(), report)
                .split(" "));

    assertThat(rows.getAsJsonArray())
        .map(JsonElement::getAsJsonObject)
        .allSatisfy(row -> assertThat(row.getAsJsonArray("kafkaRuns")).hasSize(2))
        .filteredOn(
            row -> row.get("millrace").getAsDouble() > 0 && row.get("kafka").getAsDouble() > 0)
        .map(row -> row.get("metric").getAsString())
        .contains(
            "recordsPerSecond",
            "ackP50Millis",
            "ackP999Millis",
            "ackMaxMillis",
            "endToEndP99Millis");
    assertThat(report.resolve("latency.svg"))
        .content()
        .containsOnlyOnce("Slowest ack")
        .containsPattern("<polyline points='\\d+,\\d+ ");
    assertThat(JsonParser.parseString(Files.readString(report.resolve("results.json"))))
        .isEqualTo(rows);
    assertThat(cluster.succeed("topic", "list").out()).doesNotContain("bench-compare");
  }

  @Test
  void benchStopsBeforeItFillsTheDisk() throws IOException {
    String kafka = LocalCluster.open(new ClusterHome(cluster.home())).file().kafkaBootstrap();
    String command =
        "bench compare --rate backlog --backlog 2000000000 --size 512k --replicas 1 --kafka ";

    var finished = cluster.run((command + kafka).split(" "));

    assertThat(finished.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(finished.err()).contains("of disk space, but Millrace has", "lower --backlog");
    assertThat(cluster.succeed("topic", "list").out()).doesNotContain("bench-compare");
  }

  @Test
  void benchMeasuresProduceAndConsume() {
    JsonObject produce =
        cluster
            .json(
                "bench",
                "produce",
                "measured",
                "--count",
                "20000",
                "--size",
                "200",
                "--partitions",
                "3",
                "--output",
                "json")
            .getAsJsonObject();
    JsonObject consume =
        cluster.json("bench", "consume", "measured", "--output", "json").getAsJsonObject();

    assertThat(produce.get("records").getAsLong()).isEqualTo(16_000);
    assertThat(produce.get("recordsPerSecond").getAsDouble()).isPositive();
    assertThat(produce.get("p99Millis").getAsDouble())
        .isGreaterThanOrEqualTo(produce.get("p50Millis").getAsDouble());
    // The warm-up ends with a whole poll, of at most 400 records.
    assertThat(consume.get("records").getAsLong()).isBetween(15_600L, 16_000L);
    assertThat(consume.get("mibPerSecond").getAsDouble()).isPositive();
  }

  @Test
  void reportedSizesMatchTheFiles() {
    cluster.succeed(
        "topic",
        "create",
        "sizes",
        "--partitions",
        "2",
        "--replicas",
        "3",
        "--segment-bytes",
        "65536");
    cluster.succeedWith(
        text(20_000), "produce", "sizes", "--key-separator", "\\t", "--compression", "none");
    String id =
        cluster
            .json("topic", "describe", "sizes", "--output", "json")
            .getAsJsonObject()
            .get("id")
            .getAsString();

    await()
        .untilAsserted(
            () -> {
              JsonObject sizes =
                  cluster
                      .json("topic", "sizes", "sizes", "--segments", "--output", "json")
                      .getAsJsonObject();
              assertThat(sizes.getAsJsonArray("replicas")).hasSize(6);
              assertThat(sizes.getAsJsonArray("segments").size()).isGreaterThan(12);
              for (JsonElement each : sizes.getAsJsonArray("replicas")) {
                JsonObject replica = each.getAsJsonObject();
                assertThat(replica.get("bytes").getAsLong()).isEqualTo(bytesOnDisk(id, replica));
                assertThat(Path.of(replica.get("directory").getAsString()))
                    .isDirectory()
                    .hasFileName(id + "-" + replica.get("partition").getAsInt());
                assertThat(sumOfSegments(sizes, replica))
                    .isEqualTo(replica.get("bytes").getAsLong());
              }
            });
    assertThat(cluster.succeed("log", "dump", "sizes/1", "--broker", "2", "--count", "1").out())
        .contains("broker-2/data/topics/" + id + "-1");
    assertThat(cluster.fail("log", "dump", "sizes/7")).contains("has no partition 7; its 2");
    assertThat(cluster.fail("log", "dump", "sizes/0", "--broker", "9"))
        .contains("Broker 9 has no replica of sizes/0", "it is assigned to ");
  }

  private static long bytesOnDisk(String topicId, JsonObject replica) throws IOException {
    Path log =
        cluster
            .home()
            .resolve(
                "broker-"
                    + replica.get("broker").getAsInt()
                    + "/data/topics/"
                    + topicId
                    + "-"
                    + replica.get("partition").getAsInt());
    long bytes = 0;
    try (var files = Files.list(log)) {
      for (Path file : files.filter(each -> each.toString().endsWith(".log")).toList()) {
        bytes += Files.size(file);
      }
    }
    return bytes;
  }

  private static long sumOfSegments(JsonObject sizes, JsonObject replica) {
    long bytes = 0;
    for (JsonElement each : sizes.getAsJsonArray("segments")) {
      JsonObject segment = each.getAsJsonObject();
      if (segment.get("partition").equals(replica.get("partition"))
          && segment.get("broker").equals(replica.get("broker"))) {
        bytes += segment.get("bytes").getAsLong();
      }
    }
    return bytes;
  }

  @Test
  void jsonOutputRoundTripsThroughProduce() {
    String records =
        """
      {"timestampMillis":0,"key":null,"value":null}
      {"timestampMillis":1700000000000,"key":"","value":""}
      {"timestampMillis":5,"keyBase64":"/wA=","valueBase64":"wyg="}
      {"timestampMillis":7,"key":"müller","value":"a\\nb","headers":[{"key":"h","value":null},\
      {"key":"h","value":""},{"key":"","valueBase64":"/w=="}]}
      """;
    String input = records;
    for (String topic : List.of("original", "copy")) {
      cluster.succeed("topic", "create", topic, "--partitions", "1");
      cluster.succeedWith(input, "produce", topic, "--format", "json");
      input = cluster.succeed("consume", topic, "--format", "json").out();

      assertThat(input.replaceAll("\"topic\".*\"offset\":\\d,", "")).isEqualTo(records);
    }
    assertThat(cluster.succeed("consume", "copy", "--count=2", "--null=NIL", "--delimiter=;").out())
        .isEqualTo("NIL;;");
  }

  @Test
  void consumesTheLastRecordsOfAllPartitionsOrFromAnAge() {
    cluster.succeed("topic", "create", "recent", "--partitions", "3");
    cluster.succeedWith(text(40_000), "produce", "recent/0");
    cluster.succeedWith("a\nb\n", "produce", "recent/1");
    assertThat(cluster.succeed("consume", "recent", "--last", "3").out().lines())
        .containsExactlyInAnyOrder("a", "b", "key-35\tline 39999");
    assertThat(cluster.succeed("consume", "recent", "--last", "30000").out()).hasLineCount(30_000);
    assertThat(cluster.succeed("consume", "recent/1", "--last", "9").out()).isEqualTo("a\nb\n");
    assertThat(cluster.succeed("consume", "recent/1", "--from", "1h").out()).isEqualTo("a\nb\n");
    assertThat(cluster.succeed("consume", "recent/1", "--from", "1ms").out()).isEmpty();
  }

  @Test
  void printsTheBrokersLogsAndVersions() {
    assertThat(cluster.succeed("cluster", "logs", "2", "--last", "3").out().lines())
        .hasSize(3)
        .allMatch(line -> line.startsWith("broker 2 | "));
    assertThat(cluster.succeed("cluster", "logs", "--last", "100000").out())
        .contains("Registered broker 1", "Registered broker 3");
    assertThat(cluster.run("cluster", "status").out()).contains("VERSION", Broker.VERSION);
    assertThat(Broker.VERSION).isEqualTo(Broker.class.getPackage().getImplementationVersion());
  }
}
