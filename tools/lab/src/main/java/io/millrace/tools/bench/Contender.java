package io.millrace.tools.bench;

import io.millrace.client.producer.ProducerConfig;
import io.millrace.tools.cli.Stopwatch;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.UUID;
import org.HdrHistogram.Histogram;

/**
 * Runs one {@link Scenario} repeatedly against one system, on a topic that it creates and deletes.
 */
final class Contender implements AutoCloseable {
  /** A backlog must span several polls, because the first one is not measured. */
  static final int MIN_BACKLOG_RECORDS = 2_000;

  /** The rest is not read, because fetches of exhausted partitions wait for new records. */
  private static final double MEASURED_BACKLOG = 0.8;

  private final String topic = uniqueName();
  private final Driver driver;
  private final CpuMeter meter;
  private final Scenario scenario;
  private final ProducerConfig config;
  private final Trial trial;
  private final CommitLoad commits;
  private final List<LatencySeries> latencies = new ArrayList<>();

  /** Creates the topic. {@code checkSignal} is called often, and throws to end the run. */
  Contender(
      Driver driver, CpuMeter meter, Scenario scenario, ProducerConfig config, Runnable checkSignal)
      throws InterruptedException {
    this.driver = driver;
    this.meter = meter;
    this.scenario = scenario;
    this.config = config;
    trial = new Trial(driver.name(), config, checkSignal);
    commits = new CommitLoad(scenario, config, checkSignal);
    driver.createTopic(topic, scenario);
  }

  private static String uniqueName() {
    return "bench-compare-" + UUID.randomUUID();
  }

  /** Passes a record through every partition, then stores the backlog if there is one. */
  void prepare() throws InterruptedException {
    trial.startSending(
        driver.sender(topic, scenario.partitions(), config),
        new Trial.Load(scenario.valueBytes(), scenario.keyed() ? Long.MAX_VALUE : 0));
    trial.sendToEach(scenario.partitions());
    commits.prepare(driver, topic);
    if (scenario.backlog() == 0 && scenario.consumed()) {
      trial.consumeInBackground(() -> driver.receiver(topic, uniqueName()));
    }
    trial.send(scenario.backlog() - trial.acked(), ThroughputBench.NO_TIME_LIMIT, Scenario.PEAK);
  }

  /** Measures one run. Reading a backlog takes as long as it needs, regardless of the duration. */
  Map<Metric, Double> run(Duration duration) throws InterruptedException {
    if (scenario.transactions() > 0) {
      return commit(duration);
    }
    return scenario.backlog() > 0 ? readBacklog() : stream(duration);
  }

  /** Returns the latency over time of the last runs. The scenario must have a fixed rate. */
  List<LatencySeries> latenciesOfLast(int runs) {
    return List.copyOf(latencies.subList(latencies.size() - runs, latencies.size()));
  }

  private Map<Metric, Double> commit(Duration duration) throws InterruptedException {
    CpuMeter.Sample start = meter.sample();
    Histogram micros = commits.run(duration);
    Map<Metric, Double> metrics =
        meter.since(start, micros.getTotalCount() * CommitLoad.RECORDS_PER_TRANSACTION);
    metrics.put(
        Metric.COMMITS, metrics.get(Metric.THROUGHPUT) / CommitLoad.RECORDS_PER_TRANSACTION);
    metrics.put(Metric.COMMIT_P50, micros.getValueAtPercentile(50) / 1e3);
    metrics.put(Metric.COMMIT_P99, micros.getValueAtPercentile(99) / 1e3);
    return metrics;
  }

  private Map<Metric, Double> stream(Duration duration) throws InterruptedException {
    OptionalLong roundsBefore = driver.rounds(topic);
    CpuMeter.Sample start = meter.sample();
    if (scenario.hasFixedRate()) {
      var series = new LatencySeries(System.nanoTime(), duration);
      latencies.add(series);
      trial.recordInto(series);
    }
    Trial.Phase run = trial.send(Long.MAX_VALUE, duration, scenario.rate());
    Map<Metric, Double> metrics = meter.since(start, run.records());
    if (roundsBefore.isPresent()) {
      double rounds = driver.rounds(topic).orElseThrow() - roundsBefore.getAsLong();
      metrics.put(Metric.ROUNDS, rounds / run.records());
      if (metrics.containsKey(Metric.BROKER_CPU)) {
        metrics.put(Metric.ROUND_CPU, metrics.get(Metric.BROKER_CPU) * run.records() / rounds);
      }
    }
    if (scenario.hasFixedRate()) { // At peak, latency only reflects the buffer size.
      metrics.put(Metric.ACK_P50, run.latencyMicros().getValueAtPercentile(50) / 1e3);
      metrics.put(Metric.ACK_P99, run.latencyMicros().getValueAtPercentile(99) / 1e3);
      metrics.put(Metric.ACK_P999, run.latencyMicros().getValueAtPercentile(99.9) / 1e3);
      metrics.put(Metric.ACK_MAX, run.latencyMicros().getMaxValue() / 1e3);
      if (scenario.consumed()) {
        metrics.put(Metric.END_TO_END_P50, run.endToEndMicros().getValueAtPercentile(50) / 1e3);
        metrics.put(Metric.END_TO_END_P99, run.endToEndMicros().getValueAtPercentile(99) / 1e3);
      }
    }
    return metrics;
  }

  private Map<Metric, Double> readBacklog() {
    Stopwatch joining = Stopwatch.start();
    try (Driver.Receiver receiver = driver.receiver(topic, uniqueName())) {
      long first = trial.read(receiver, 1, config.deliveryTimeout()).records();
      double joinMillis = joining.nanos() / 1e6;
      CpuMeter.Sample start = meter.sample();
      long wanted = Math.max(1, (long) (trial.acked() * MEASURED_BACKLOG) - first);
      Map<Metric, Double> metrics =
          meter.since(start, trial.read(receiver, wanted, config.deliveryTimeout()).records());
      metrics.put(Metric.JOIN, joinMillis);
      return metrics;
    }
  }

  @Override
  public void close() throws InterruptedException {
    trial.close();
    commits.close();
    driver.deleteTopic(topic);
  }
}
