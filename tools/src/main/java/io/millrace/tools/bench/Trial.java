package io.millrace.tools.bench;

import io.millrace.client.internal.inspect.Formats;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Threads;
import io.millrace.tools.cli.Throttler;
import io.millrace.tools.cli.Waits;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import org.HdrHistogram.Histogram;
import org.HdrHistogram.Recorder;

/**
 * Runs one {@link Scenario} repeatedly against one system, on a topic that it creates and deletes.
 *
 * <p>The load is an open loop. Each value starts with the time at which it was due, and latency is
 * measured from that time, so a stall counts against every record that it delays (Tene, <i>How NOT
 * to Measure Latency</i>). The caller's thread sends, and a background thread consumes.
 */
final class Trial implements AutoCloseable {
  /** A backlog must span several polls, because the first one is not measured. */
  static final int MIN_BACKLOG_RECORDS = 2_000;

  /** The rest is not read, because fetches of exhausted partitions wait for new records. */
  private static final double MEASURED_BACKLOG = 0.8;

  private static final Duration POLL_TIMEOUT = Duration.ofMillis(200);
  private static final Duration MAX_OVERRUN = Duration.ofSeconds(1);
  private static final int RECORD_OVERHEAD_BYTES = 100;
  private static final int RANDOM_BYTES = 1 << 20;

  private final String topic = uniqueName();
  private final Driver driver;
  private final CpuMeter meter;
  private final Scenario scenario;
  private final ProducerConfig config;
  private final Runnable checkSignal;
  private final byte[] random;
  private final Recorder ackMicros = new Recorder(3);
  private final Recorder endToEndMicros = new Recorder(3);
  private final AtomicLong acked = new AtomicLong();
  private final AtomicLong received = new AtomicLong();
  private long sent;
  private Driver.Sender sender;
  private Future<Void> consumer;
  private volatile Throwable sendError;
  private volatile boolean closed;

  /** Creates the topic. {@code checkSignal} is called often, and throws to end the trial. */
  Trial(
      Driver driver, CpuMeter meter, Scenario scenario, ProducerConfig config, Runnable checkSignal)
      throws InterruptedException {
    this.driver = driver;
    this.meter = meter;
    this.scenario = scenario;
    this.config = config;
    this.checkSignal = checkSignal;
    random = new byte[RANDOM_BYTES + scenario.valueBytes()];
    new Random(0).nextBytes(random);
    driver.createTopic(topic, scenario);
  }

  private static String uniqueName() {
    return "bench-compare-" + UUID.randomUUID();
  }

  /** Passes a record through every partition, then stores the backlog if there is one. */
  void prepare() throws InterruptedException {
    sender = driver.sender(topic, scenario, config);
    for (int partition = 0; partition < scenario.partitions(); partition++) {
      send(partition, System.nanoTime());
    }
    awaitInFlight(0);
    while (sent < scenario.backlog()) {
      send(null, System.nanoTime());
    }
    if (scenario.backlog() == 0) {
      consumer = Threads.start("millrace-bench-consumer", this::consume);
    }
    awaitInFlight(0);
  }

  /** Measures one run. Reading a backlog takes as long as it needs, regardless of the duration. */
  Map<Metric, Double> run(Duration duration) throws InterruptedException {
    return scenario.backlog() > 0 ? readBacklog() : stream(duration);
  }

  private Map<Metric, Double> stream(Duration duration) throws InterruptedException {
    ackMicros.reset();
    endToEndMicros.reset();
    long sentBefore = sent;
    CpuMeter.Sample start = meter.sample();
    Throttler throttler = Throttler.precise(scenario.rate());
    long due = throttler.awaitOpenLoop();
    long end = due + duration.toNanos();
    do {
      send(null, due);
      due = throttler.awaitOpenLoop();
    } while (due - end < 0 && System.nanoTime() - end < MAX_OVERRUN.toNanos());
    awaitInFlight(0);

    Map<Metric, Double> metrics = meter.since(start, sent - sentBefore);
    if (scenario.rate() != Scenario.PEAK) { // At peak, latency only reflects the buffer size.
      Histogram ack = ackMicros.getIntervalHistogram();
      Histogram endToEnd = endToEndMicros.getIntervalHistogram();
      metrics.put(Metric.ACK_P50, ack.getValueAtPercentile(50) / 1e3);
      metrics.put(Metric.ACK_P99, ack.getValueAtPercentile(99) / 1e3);
      metrics.put(Metric.END_TO_END_P50, endToEnd.getValueAtPercentile(50) / 1e3);
      metrics.put(Metric.END_TO_END_P99, endToEnd.getValueAtPercentile(99) / 1e3);
    }
    return metrics;
  }

  private void send(Integer partition, long dueNanos) throws InterruptedException {
    // The same limit on both sides bounds the time that an overloaded system needs to catch up.
    awaitInFlight(config.bufferBytes() / (scenario.valueBytes() + RECORD_OVERHEAD_BYTES));
    int from = (int) (sent * scenario.valueBytes() % RANDOM_BYTES);
    byte[] value = Arrays.copyOfRange(random, from, from + scenario.valueBytes());
    ByteBuffer.wrap(value).putLong(dueNanos);
    byte[] key = scenario.keyed() ? ByteBuffer.allocate(Long.BYTES).putLong(sent).array() : null;
    sent++;
    sender.send(partition, key, value, error -> onAck(dueNanos, error));
  }

  private void onAck(long dueNanos, Throwable error) {
    if (error == null) {
      ackMicros.recordValue((System.nanoTime() - dueNanos) / 1_000);
      acked.incrementAndGet();
    } else {
      sendError = error;
    }
  }

  private Void consume() {
    try (Driver.Receiver receiver = driver.receiver(topic, uniqueName())) {
      while (!closed) {
        received.addAndGet(receiver.poll(POLL_TIMEOUT, this::onValue));
      }
    }
    return null;
  }

  private void onValue(byte[] value) {
    endToEndMicros.recordValue((System.nanoTime() - ByteBuffer.wrap(value).getLong()) / 1_000);
  }

  private void awaitInFlight(long maxRecords) throws InterruptedException {
    if (!Waits.until(config.deliveryTimeout(), 1, () -> inFlight() <= maxRecords)) {
      throw timedOut(inFlight());
    }
  }

  /** Returns the number of unacknowledged or unconsumed records. Throws if a client has failed. */
  private long inFlight() throws InterruptedException {
    checkSignal.run();
    if (sendError != null) {
      throw new CommandException("a send to %s failed: %s", driver.name(), sendError.getMessage());
    }
    if (consumer == null) {
      return sent - acked.get();
    }
    if (consumer.isDone()) {
      Calls.await(consumer, Duration.ZERO);
    }
    return sent - Math.min(acked.get(), received.get());
  }

  private Map<Metric, Double> readBacklog() {
    Stopwatch joining = Stopwatch.start();
    try (Driver.Receiver receiver = driver.receiver(topic, uniqueName())) {
      long first = read(receiver, 1);
      double joinMillis = joining.nanos() / 1e6;
      CpuMeter.Sample start = meter.sample();
      long records = read(receiver, Math.max(1, (long) (sent * MEASURED_BACKLOG) - first));
      Map<Metric, Double> metrics = meter.since(start, records);
      metrics.put(Metric.JOIN, joinMillis);
      return metrics;
    }
  }

  private long read(Driver.Receiver receiver, long minRecords) {
    long records = 0;
    Stopwatch idle = Stopwatch.start();
    while (records < minRecords) {
      checkSignal.run();
      int polled = receiver.poll(POLL_TIMEOUT, value -> {});
      records += polled;
      if (polled > 0) {
        idle = Stopwatch.start();
      } else if (idle.hasElapsed(config.deliveryTimeout())) {
        throw timedOut(minRecords - records);
      }
    }
    return records;
  }

  private CommandException timedOut(long records) {
    return new CommandException(
        "%s did not deliver %,d records within %s; check the cluster or raise --delivery-timeout",
        driver.name(), records, Formats.millis(config.deliveryTimeout().toMillis()));
  }

  @Override
  public void close() {
    closed = true;
    if (sender != null) {
      sender.close();
    }
    try {
      Waits.until(config.requestTimeout(), () -> consumer == null || consumer.isDone());
      driver.deleteTopic(topic);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new CommandException("interrupted while deleting %s from %s", topic, driver.name());
    }
  }
}
