package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonObject;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Short runs of the benchmarks that inject faults, against three broker processes. */
@Tag("faults")
class BenchIT {
  @RegisterExtension private static final RunningCluster cluster = new RunningCluster(3);

  private static JsonObject failover(String fault) {
    return cluster
        .json(
            "bench",
            "failover",
            "--fault",
            fault,
            "--runs",
            "1",
            "--rate",
            "200",
            "--steady",
            "1s",
            "--after",
            "1s",
            "--pause-for",
            "5s",
            "--output",
            "json")
        .getAsJsonObject();
  }

  private static void assertNothingLost(JsonObject json) {
    assertThat(json.get("violations").getAsInt()).isZero();
    JsonObject run = json.getAsJsonArray("runs").get(0).getAsJsonObject();
    assertThat(run.getAsJsonArray("violations")).isEmpty();
    assertThat(run.get("acked").getAsLong()).isPositive();
    assertThat(run.get("readBack").getAsLong())
        .isEqualTo(run.get("acked").getAsLong() + run.get("unknownStored").getAsLong());
    assertThat(run.get("gapMillis").getAsDouble()).isPositive();
    assertThat(run.get("beforeMillis").getAsDouble()).isNotNegative();
    assertThat(json.getAsJsonArray("summary").get(0).getAsJsonObject().get("median").getAsDouble())
        .isEqualTo(run.get("gapMillis").getAsDouble());
  }

  @Test
  void killedLeaderIsReplacedWithoutLoss() {
    JsonObject json = failover("kill");

    assertNothingLost(json);
    JsonObject run = json.getAsJsonArray("runs").get(0).getAsJsonObject();
    assertThat(run.get("newLeader").getAsInt()).isNotEqualTo(run.get("broker").getAsInt());
    cluster.awaitHealthy();
    assertThat(cluster.succeed("topic", "list", "--output", "plain").out())
        .doesNotContain("bench-failover");
  }

  @Test
  void pausedLeaderLosesNothing() {
    JsonObject json = failover("pause");

    assertNothingLost(json);
    cluster.awaitHealthy();
  }

  @Test
  @EnabledOnOs(OS.LINUX)
  void measuresPartitionCreationIdleCostAndFailover() {
    JsonObject json =
        cluster
            .json(
                "bench",
                "partitions",
                "--partitions",
                "5",
                "--settle",
                "1s",
                "--idle",
                "2s",
                "--kill",
                "--output",
                "json")
            .getAsJsonObject();

    assertThat(json.get("partitions").getAsInt()).isEqualTo(5);
    assertThat(json.get("allLedMillis").getAsDouble())
        .isGreaterThanOrEqualTo(json.get("createReturnedMillis").getAsDouble())
        .isLessThan(json.get("ackedOnEachMillis").getAsDouble());
    assertThat(json.getAsJsonArray("idle")).hasSize(3);
    JsonObject broker = json.getAsJsonArray("idle").get(0).getAsJsonObject();
    assertThat(broker.get("seconds").getAsDouble()).isGreaterThanOrEqualTo(2.0);
    assertThat(broker.get("cpuPercent").getAsDouble()).isPositive();
    assertThat(broker.get("threads").getAsInt()).isPositive();
    assertThat(broker.get("rssMib").getAsDouble()).isGreaterThan(20);
    assertThat(json.get("affectedPartitions").getAsInt()).isPositive();

    assertThat(json.get("failoverMaxMillis").getAsDouble()).isPositive();
    assertThat(json.get("ackedOnEachAfterKillMillis").getAsDouble())
        .isGreaterThan(json.get("failoverMaxMillis").getAsDouble());
    cluster.awaitHealthy();
    assertThat(cluster.succeed("topic", "list", "--output", "plain").out())
        .doesNotContain("bench-partitions");
  }
}
