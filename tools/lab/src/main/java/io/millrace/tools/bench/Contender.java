package io.millrace.tools.bench;

import io.millrace.client.producer.ProducerConfig;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.CommandException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;

/**
 * Runs one {@link Scenario} repeatedly against one system, on topics that it creates and deletes.
 *
 * <p>A long warm-up at peak would fill the disk, so it replaces the topic whenever that has grown
 * large. Retention would not do: Kafka applies it only every five minutes, and it could delete what
 * a lagging consumer has yet to read.
 */
final class Contender implements AutoCloseable {
  /** A backlog must span several polls, because the first one is not measured. */
  static final int MIN_BACKLOG_RECORDS = 2_000;

  /** The rest is not read, because fetches of exhausted partitions wait for new records. */
  private static final double MEASURED_BACKLOG = 0.8;

  private static final long MAX_TOPIC_BYTES = 4L << 30;

  /** The disk space that must remain after a run. */
  private static final long RESERVE_BYTES = 1L << 30;

  private final Driver driver;
  private final CpuMeter meter;
  private final Scenario scenario;
  private final ProducerConfig config;
  private final Runnable checkSignal;
  private final List<LatencySeries> latencies = new ArrayList<>();
  private String topic;
  private Trial trial;

  /** The bytes that the last run has written per second, on all replicas together. */
  private double bytesPerSecond;

  /** Creates the topic. {@code checkSignal} is called often, and throws to end the run. */
  Contender(
      Driver driver, CpuMeter meter, Scenario scenario, ProducerConfig config, Runnable checkSignal)
      throws InterruptedException {
    this.driver = driver;
    this.meter = meter;
    this.scenario = scenario;
    this.config = config;
    this.checkSignal = checkSignal;
    createTopic();
  }

  private void createTopic() throws InterruptedException {
    topic = uniqueName();
    trial = new Trial(driver.name(), config, checkSignal);
    driver.createTopic(topic, scenario);
  }

  private static String uniqueName() {
    return "bench-compare-" + UUID.randomUUID();
  }

  /** Passes a record through every partition, then stores the backlog if there is one. */
  void prepare() throws InterruptedException {
    requireSpace(scenario.backlog() * scenario.valueBytes() * scenario.replicas(), "--backlog");
    trial.startSending(
        driver.sender(topic, scenario.partitions(), config),
        new Trial.Load(scenario.valueBytes(), true));
    trial.sendToEach(scenario.partitions());
    if (scenario.backlog() == 0) {
      trial.consumeInBackground(() -> driver.receiver(topic, uniqueName()));
    }
    trial.send(scenario.backlog() - trial.acked(), ThroughputBench.NO_TIME_LIMIT, Scenario.PEAK);
  }

  /** Measures one run. Reading a backlog takes as long as it needs, regardless of the duration. */
  Map<Metric, Double> run(Duration duration) throws InterruptedException {
    if (scenario.backlog() > 0) {
      return readBacklog();
    }
    requireSpace((long) (bytesPerSecond * duration.toMillis() / 1e3), "--duration");
    return stream(duration);
  }

  void replaceTopicIfLarge() throws InterruptedException {
    if (scenario.backlog() == 0 && trial.acked() * scenario.valueBytes() > MAX_TOPIC_BYTES) {
      trial.close();
      driver.deleteTopic(topic);
      createTopic();
      prepare();
    }
  }

  /** Assumes that the replicas share one disk, and adds a margin of 50%. */
  private void requireSpace(long expectedBytes, String option) throws InterruptedException {
    long needed = expectedBytes * 3 / 2 + RESERVE_BYTES;
    long free = driver.freeBytes();
    if (free < needed) {
      throw new CommandException(
          "the next run needs %s of disk space, but %s has %s; free some, or lower %s",
          Formats.bytes(needed), driver.name(), Formats.bytes(free), option);
    }
  }

  /** Returns the latency over time of the last runs. The scenario must have a fixed rate. */
  List<LatencySeries> latenciesOfLast(int runs) {
    return List.copyOf(latencies.subList(latencies.size() - runs, latencies.size()));
  }

  private Map<Metric, Double> stream(Duration duration) throws InterruptedException {
    long batchesBefore = trial.batches();
    CpuMeter.Sample start = meter.sample();
    if (scenario.hasFixedRate()) {
      var series = new LatencySeries(System.nanoTime(), duration);
      latencies.add(series);
      trial.recordInto(series);
    }
    Trial.Phase run = trial.send(Long.MAX_VALUE, duration, scenario.rate());
    Map<Metric, Double> metrics = meter.since(start, run.records());
    bytesPerSecond = 1e9 * run.bytes() * scenario.replicas() / run.nanos();
    if (scenario.partitions() >= BatchCounter.MIN_PARTITIONS) {
      long batches = Math.max(1, trial.batches() - batchesBefore);
      metrics.put(Metric.BATCH_RECORDS, (double) run.records() / batches);
    }
    if (scenario.hasFixedRate()) { // At peak, latency only reflects the buffer size.
      metrics.put(Metric.ACK_P50, run.latencyMicros().getValueAtPercentile(50) / 1e3);
      metrics.put(Metric.ACK_P99, run.latencyMicros().getValueAtPercentile(99) / 1e3);
      metrics.put(Metric.ACK_P999, run.latencyMicros().getValueAtPercentile(99.9) / 1e3);
      metrics.put(Metric.ACK_MAX, run.latencyMicros().getMaxValue() / 1e3);
      metrics.put(Metric.END_TO_END_P50, run.endToEndMicros().getValueAtPercentile(50) / 1e3);
      metrics.put(Metric.END_TO_END_P99, run.endToEndMicros().getValueAtPercentile(99) / 1e3);
    }
    return metrics;
  }

  private Map<Metric, Double> readBacklog() {
    try (Driver.Receiver receiver = driver.receiver(topic, uniqueName())) {
      long first = trial.read(receiver, 1, config.deliveryTimeout()).records();
      CpuMeter.Sample start = meter.sample();
      long wanted = Math.max(1, (long) (trial.acked() * MEASURED_BACKLOG) - first);
      return meter.since(start, trial.read(receiver, wanted, config.deliveryTimeout()).records());
    }
  }

  @Override
  public void close() throws InterruptedException {
    trial.close();
    driver.deleteTopic(topic);
  }
}
