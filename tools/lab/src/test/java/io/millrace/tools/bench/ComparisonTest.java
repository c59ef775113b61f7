package io.millrace.tools.bench;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class ComparisonTest {
  private static final Scenario SCENARIO = new Scenario(1_000, 0, 100, 12, 3, Scenario.Fsync.off);

  private static Comparison.Runs runs(double throughput, Double... latencies) {
    return new Comparison.Runs(
        Stream.of(latencies)
            .map(latency -> Map.of(Metric.THROUGHPUT, throughput, Metric.ACK_P50, latency))
            .toList());
  }

  @Test
  void reportsMediansAndTheirRatio() {
    var comparison = new Comparison(SCENARIO, runs(999, 90.0, 1.0, 2.0), runs(990, 8.0, 9.0, 7.0));

    assertThat(comparison.rows(false).get(1))
        .containsEntry("millrace", 2.0)
        .containsEntry("kafka", 8.0)
        .containsEntry("ratio", 0.25)
        .containsEntry("overloaded", List.of());
  }

  @Test
  void comparesOnlyThroughputIfOneSideIsOverloaded() {
    var comparison = new Comparison(SCENARIO, runs(1_000, 2.0), runs(500, 900.0));

    assertThat(comparison.rows(false).get(0)).containsEntry("ratio", 2.0);
    assertThat(comparison.rows(false).get(1))
        .containsEntry("ratio", null)
        .containsEntry("overloaded", List.of("kafka"));
  }
}
