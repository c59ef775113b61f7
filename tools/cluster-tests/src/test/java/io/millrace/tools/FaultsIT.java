package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonElement;
import com.google.gson.JsonObject;
import io.millrace.tools.cli.ExitCodes;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.stream.StreamSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Injects network faults between three broker processes. */
@Tag("faults")
class FaultsIT {
  @RegisterExtension private static final RunningCluster cluster = new RunningCluster(3);
  private static final List<String> REJECTIONS = new ArrayList<>();
  private static String restartNotice;

  /** Starts without --allow-faults first, to capture the rejections. */
  @BeforeAll
  static void up() throws IOException {
    REJECTIONS.add(cluster.fail("cluster", "isolate", "2"));
    restartNotice = cluster.succeed("cluster", "up", "--allow-faults").err();
    REJECTIONS.add(cluster.fail("cluster", "slow", "2", "--latency", "5ms"));
    REJECTIONS.add(cluster.fail("cluster", "heal"));
    cluster.succeed("cluster", "down");
    cluster.succeed("cluster", "up");
  }

  @AfterEach
  void healCluster() {
    cluster.succeed("cluster", "heal");
    cluster.succeed("cluster", "up");
    cluster.awaitHealthy();
  }

  /** Returns the active faults, such as "2: 2>1 dropped". */
  private static List<String> faults() {
    TestTerminal.Finished status = cluster.run("cluster", "status", "--output", "json");
    JsonObject json = com.google.gson.JsonParser.parseString(status.out()).getAsJsonObject();
    return StreamSupport.stream(json.getAsJsonArray("networkFaults").spliterator(), false)
        .map(JsonElement::getAsJsonObject)
        .map(
            row ->
                row.get("broker")
                    + ": "
                    + row.get("from")
                    + ">"
                    + row.get("to")
                    + (row.get("dropped").getAsBoolean() ? " dropped" : "")
                    + (row.get("latencyMillis").getAsInt() == 0
                        ? ""
                        : " "
                            + row.get("latencyMillis")
                            + "+"
                            + row.get("jitterMillis")
                            + "ms "
                            + row.get("lossPercent")
                            + "%"))
        .toList();
  }

  @Test
  void faultsRequirePermissionAndARestart() {
    assertThat(REJECTIONS)
        .hasSize(3)
        .allSatisfy(
            line -> assertThat(line).contains("does not allow network faults", "--allow-faults"));

    assertThat(restartNotice).contains("restart brokers 1, 2 and 3");
    // The permission is stored, so the last cluster up did not need to repeat it.
    cluster.succeed("cluster", "isolate", "2");
  }

  @Test
  void faultsAccumulateUntilHealed() {
    TestTerminal.Finished isolated = cluster.succeed("cluster", "isolate", "2");
    assertThat(isolated.err())
        .contains("injected faults between broker 2 and brokers 1 and 3")
        .contains("millrace cluster heal");
    assertThat(faults())
        .containsExactly("2: 2>1 dropped", "2: 1>2 dropped", "2: 2>3 dropped", "2: 3>2 dropped");

    cluster.succeed("cluster", "one-way", "1>3");
    cluster.succeed(
        "cluster", "slow", "3", "--latency", "10ms", "--jitter", "5ms", "--loss", "0.5%");
    assertThat(faults())
        .contains("1: 1>3 dropped", "3: 3>1 10+5ms 0.5%", "3: 2>3 10+5ms 0.5%")
        .hasSize(9);
    assertThat(cluster.run("cluster", "status").out())
        .contains("LATENCY")
        .containsPattern("1 +1 +3 +true +0 ms +0 ms +0.00");

    assertThat(cluster.succeed("cluster", "heal").err())
        .contains("removed all faults from broker 3");
    assertThat(faults()).isEmpty();

    cluster.succeed("cluster", "split", "1,3/2");
    assertThat(faults()).hasSize(4).allMatch(line -> line.startsWith("2: "));
  }

  @Test
  void statusShowsIsolatedBrokerAndItsMissingReplicas() {
    cluster.succeed("topic", "create", "before", "--partitions", "1", "--replicas", "3");
    cluster.awaitHealthy();
    // Pick a broker that leads neither group, so that no election is needed.
    List<Integer> leaders = List.of(newestLeader("before"), newestLeader("(metadata)"));
    int isolated =
        Stream.of(1, 2, 3).filter(broker -> !leaders.contains(broker)).findFirst().orElseThrow();
    List<Integer> others = Stream.of(1, 2, 3).filter(broker -> broker != isolated).toList();

    cluster.succeed("cluster", "isolate", Integer.toString(isolated));
    await()
        .untilAsserted(
            () ->
                assertThat(partition("before").get("health").getAsString())
                    .isEqualTo("broker " + isolated + " does not follow the leader"));
    // Bypass the isolated broker, which would first wait for a metadata leader.
    String reached =
        others.stream()
            .map(broker -> "127.0.0.1:" + (cluster.basePort() + broker - 1))
            .collect(Collectors.joining(","));
    cluster.succeed(
        "topic",
        "create",
        "during",
        "--partitions",
        "1",
        "--replicas",
        "3",
        "--bootstrap",
        reached);

    String missing = "broker " + isolated + " has not started its replica";
    await()
        .untilAsserted(
            () -> assertThat(partition("during").get("health").getAsString()).isEqualTo(missing));
    // Repeat, because any broker may be contacted first.
    for (int i = 0; i < 4; i++) {
      TestTerminal.Finished status = cluster.run("cluster", "status");
      assertThat(status.exitCode()).isEqualTo(ExitCodes.FAILED);
      assertThat(status.out())
          .containsOnlyOnce("unreachable from brokers " + others.get(0) + " and " + others.get(1));
      assertThat(partition("during").getAsJsonArray("replicas")).hasSize(3);
      assertThat(partition("during").get("health").getAsString()).isEqualTo(missing);
    }

    cluster.succeed("cluster", "heal");
    cluster.awaitHealthy();
  }

  @Test
  void isolatedLeaderIsReplacedWithoutLoss() throws Exception {
    cluster.succeed("topic", "create", "isolated", "--partitions", "1", "--replicas", "3");
    CompletableFuture<TestTerminal.Finished> load =
        CompletableFuture.supplyAsync(
            () ->
                cluster
                    .terminal()
                    .run(
                        "load",
                        "isolated",
                        "--rate",
                        "500",
                        "--keys",
                        "10",
                        "--duration",
                        "15s",
                        "--output",
                        "json"));
    int old = await().until(() -> newestLeader("isolated"), leader -> leader != 0);

    cluster.succeed("cluster", "isolate", Integer.toString(old));

    await().until(() -> newestLeader("isolated") != old);
    cluster.succeed("cluster", "heal");
    TestTerminal.Finished finished = load.get();
    assertThat(finished.exitCode()).as(finished.out() + finished.err()).isEqualTo(ExitCodes.OK);
    assertThat(finished.out()).contains("ok: every acknowledged record is stored once");
    cluster.awaitHealthy();
    await().untilAsserted(() -> assertThat(lags("isolated")).containsOnly(0));
  }

  /** The isolated broker must reject the request early enough for the client to try another. */
  @Test
  void createsTopicThroughAnIsolatedBootstrapBroker() {
    cluster.awaitHealthy();
    int isolated = newestLeader("(metadata)") == 1 ? 2 : 1;
    cluster.succeed("cluster", "isolate", Integer.toString(isolated));
    await()
        .untilAsserted(
            () ->
                assertThat(partition("(metadata)").get("health").getAsString())
                    .isEqualTo("broker " + isolated + " does not follow the leader"));

    cluster.succeed(
        "topic",
        "create",
        "made-elsewhere",
        "--request-timeout=15s",
        "--replicas",
        "1",
        "--bootstrap",
        "127.0.0.1:" + (cluster.basePort() + isolated - 1));
  }

  @Test
  void startDoesNotWaitForIsolatedBrokers() {
    cluster.succeed("cluster", "isolate", "2");
    cluster.succeed("cluster", "stop", "3");

    TestTerminal.Finished started = cluster.succeed("cluster", "start", "3");

    assertThat(started.err())
        .contains("network faults are active; remove them with: bin/millrace cluster heal");
  }

  private static JsonObject partition(String topic) {
    TestTerminal.Finished status = cluster.run("cluster", "status", "--output", "json");
    JsonObject json = com.google.gson.JsonParser.parseString(status.out()).getAsJsonObject();
    return StreamSupport.stream(json.getAsJsonArray("partitions").spliterator(), false)
        .map(JsonElement::getAsJsonObject)
        .filter(row -> row.get("topic").getAsString().equals(topic))
        .findFirst()
        .orElseThrow();
  }

  private static int newestLeader(String topic) {
    JsonElement leader = partition(topic).get("leader");
    return leader.isJsonNull() ? 0 : leader.getAsInt();
  }

  private static List<Integer> lags(String topic) {
    return StreamSupport.stream(partition(topic).getAsJsonArray("lag").spliterator(), false)
        .map(JsonElement::getAsInt)
        .toList();
  }

  @Test
  void badInputChangesNothing() {
    List<List<String>> wrong =
        List.of(
            List.of("isolate", "7"),
            List.of("split", "1/1,2"),
            List.of("split", "1/2"),
            List.of("split", "1,2,3"),
            List.of("one-way", "1>1"),
            List.of("one-way", "1>7"),
            List.of("one-way"),
            List.of("slow", "2"),
            List.of("slow", "2", "--loss", "120%"),
            List.of("slow", "2", "--latency", "11s"),
            List.of("slow", "7", "--latency", "1s"));
    for (List<String> each : wrong) {
      var line = new ArrayList<>(List.of("cluster"));
      line.addAll(each);
      TestTerminal.Finished finished = cluster.run(line.toArray(String[]::new));
      assertThat(finished.exitCode()).as("%s", each).isNotZero();
      assertThat(finished.errorLines()).as("%s", each).hasSize(1);
    }
    assertThat(faults()).isEmpty();
  }

  @Test
  void reportsPausedAndStoppedBrokers() {
    cluster.succeed("cluster", "isolate", "1");
    cluster.succeed("cluster", "pause", "3");
    cluster.succeed("cluster", "kill", "2");

    assertThat(cluster.fail("cluster", "isolate", "3"))
        .contains("broker 3 is paused", "cluster resume 3");
    assertThat(cluster.fail("cluster", "one-way", "2:1"))
        .contains("broker 2 is not running", "cluster start 2");
    assertThat(cluster.fail("cluster", "heal")).contains("broker 3 is paused");

    cluster.succeed("cluster", "resume", "3");
    assertThat(faults()).isEmpty();
  }

  @Test
  void restartClearsTheBrokersFaults() {
    cluster.succeed("cluster", "isolate", "2");
    cluster.succeed("cluster", "one-way", "3>1");

    cluster.succeed("cluster", "kill", "2");
    cluster.succeed("cluster", "start", "2");

    assertThat(faults()).containsExactly("3: 3>1 dropped");
  }
}
