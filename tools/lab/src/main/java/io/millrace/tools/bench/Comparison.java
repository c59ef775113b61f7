package io.millrace.tools.bench;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;

/** The runs of one scenario on both systems. Runs with the same index form a pair. */
record Comparison(Scenario scenario, Runs millrace, Runs kafka) {
  /** A run includes the wait for its last record, so it never quite reaches the offered rate. */
  private static final double SUSTAINED_FRACTION = 0.9;

  /** The results of one system, in order. */
  record Runs(List<Map<Metric, Double>> results) {
    List<Double> values(Metric metric) {
      return results.stream().map(run -> run.get(metric)).toList();
    }

    double median(Metric metric) {
      return Distribution.of(values(metric)).median();
    }
  }

  /** Returns the metrics that were measured for both systems. */
  List<Metric> metrics() {
    Set<Metric> ofKafka = kafka.results().get(0).keySet();
    return millrace.results().get(0).keySet().stream().filter(ofKafka::contains).sorted().toList();
  }

  /** Returns whether a system kept up. If not, its latency grows with the length of the run. */
  boolean sustained(Runs runs) {
    return runs.median(Metric.THROUGHPUT) >= SUSTAINED_FRACTION * scenario.rate();
  }

  /** Returns one row per metric, with both medians and the ratio of Millrace's to Kafka's. */
  List<Map<String, Object>> rows(boolean withRuns) {
    return metrics().stream().map(metric -> row(metric, withRuns)).toList();
  }

  private Map<String, Object> row(Metric metric, boolean withRuns) {
    double ours = millrace.median(metric);
    double theirs = kafka.median(metric);
    List<String> overloaded = new ArrayList<>();
    if (!sustained(millrace)) {
      overloaded.add("millrace");
    }
    if (!sustained(kafka)) {
      overloaded.add("kafka");
    }
    boolean comparable = theirs > 0 && (overloaded.isEmpty() || metric == Metric.THROUGHPUT);
    var row = new LinkedHashMap<String, Object>();
    row.put("scenario", scenario.toString());
    row.put("metric", metric.key);
    row.put("millrace", ours);
    row.put("kafka", theirs);
    row.put("ratio", comparable ? ours / theirs : null);
    row.put("overloaded", overloaded);
    if (withRuns) {
      row.put("millraceRuns", millrace.values(metric));
      row.put("kafkaRuns", kafka.values(metric));
    }
    return row;
  }
}
