package io.millrace.tools.bench;

import io.millrace.client.producer.ProducerConfig;
import io.millrace.inspect.Calls;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Threads;
import io.millrace.tools.cli.Throttler;
import io.millrace.tools.cli.Waits;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
import java.util.Random;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import org.HdrHistogram.Histogram;
import org.HdrHistogram.Recorder;

/**
 * The load generator of every throughput benchmark. It sends and reads records in phases, and
 * reports each phase separately, so a caller warms up by discarding the first.
 *
 * <p>The load is an open loop. Each value starts with the time at which it was due, and latency is
 * measured from that time, so a stall counts against every record that it delays (Tene, <i>How NOT
 * to Measure Latency</i>). The caller's thread sends, and a background thread may consume.
 */
final class Trial implements AutoCloseable {
  private static final Duration POLL_TIMEOUT = Duration.ofMillis(200);
  private static final Duration MAX_OVERRUN = Duration.ofSeconds(1);
  private static final int RECORD_OVERHEAD_BYTES = 100;
  private static final int RANDOM_BYTES = 1 << 20;

  /** The records to send. If they are keyed, each has a different key. */
  record Load(int valueBytes, boolean keyed) {}

  /**
   * The result of one phase.
   *
   * @param bytes the total size of the values
   * @param latencyMicros the time to each record's ack, or of the poll that returned it
   * @param endToEndMicros the time until the background consumer had each record
   */
  record Phase(
      long records, long bytes, long nanos, Histogram latencyMicros, Histogram endToEndMicros) {}

  private final String system;
  private final ProducerConfig config;
  private final Runnable onProgress;
  private final Recorder latencyMicros = new Recorder(3);
  private final Recorder endToEndMicros = new Recorder(3);
  private final AtomicLong acked = new AtomicLong();
  private final AtomicLong received = new AtomicLong();
  private final BatchCounter batchCounter = new BatchCounter();
  private Driver.Sender sender;
  private Load load;
  private byte[] random;
  private long sent;
  private long readBytes;
  private Future<Void> consumer;
  private volatile LatencySeries series;
  private volatile Throwable sendError;
  private volatile boolean closed;

  /**
   * @param system the name of the system under test, for error messages
   * @param config supplies the buffer size and the timeouts
   * @param onProgress called often on the caller's thread; throws to end the trial
   */
  Trial(String system, ProducerConfig config, Runnable onProgress) {
    this.system = system;
    this.config = config;
    this.onProgress = onProgress;
  }

  /** Takes ownership of the sender. Call this once, before sending. */
  void startSending(Driver.Sender sender, Load load) {
    this.sender = sender;
    this.load = load;
    random = new byte[RANDOM_BYTES + load.valueBytes()];
    new Random(0).nextBytes(random);
  }

  /** From now on, a phase ends only when this consumer has all of its records. */
  void consumeInBackground(Supplier<Driver.Receiver> receivers) {
    consumer = Threads.start("millrace-bench-consumer", () -> consume(receivers));
  }

  /** From now on, the latency of each ack is also recorded in this series. */
  void recordInto(LatencySeries series) {
    this.series = series;
  }

  long acked() {
    return acked.get();
  }

  long batches() {
    return batchCounter.batches();
  }

  long received() {
    return received.get();
  }

  /** Sends a record to each partition, so that no later record waits for a connection. */
  void sendToEach(int partitions) throws InterruptedException {
    for (int partition = 0; partition < partitions; partition++) {
      send(partition, System.nanoTime());
    }
    awaitDelivered();
  }

  /**
   * Sends until the count or the time is reached, and waits until no record is in flight.
   *
   * @param rate records per second, or 0 for no limit
   */
  Phase send(long records, Duration maxTime, double rate) throws InterruptedException {
    Stopwatch elapsed = Stopwatch.start();
    Throttler throttler = Throttler.precise(rate);
    long count = 0;
    while (count < records && elapsed.nanos() - MAX_OVERRUN.toNanos() < maxTime.toNanos()) {
      long due = throttler.awaitOpenLoop();
      if (count > 0 && due - elapsed.startNanos() >= maxTime.toNanos()) {
        break;
      }
      send(null, due);
      count++;
    }
    awaitDelivered();
    return endPhase(count, count * load.valueBytes(), elapsed);
  }

  /** Reads whole polls until they have returned this many records. Fails if none comes in time. */
  Phase read(Driver.Receiver receiver, long minRecords, Duration maxIdle) {
    Stopwatch elapsed = Stopwatch.start();
    Stopwatch idle = elapsed;
    long records = 0;
    readBytes = 0;
    latencyMicros.reset(); // Drops the acks of sendToEach, which ends no phase.
    while (records < minRecords) {
      onProgress.run();
      Stopwatch poll = Stopwatch.start();
      int polled =
          receiver.poll(POLL_TIMEOUT, value -> readBytes += value == null ? 0 : value.length);
      if (polled > 0) {
        latencyMicros.recordValueWithCount(poll.nanos() / 1_000, polled);
        received.addAndGet(polled);
        records += polled;
        idle = Stopwatch.start();
      } else if (idle.hasElapsed(maxIdle)) {
        throw timedOut(minRecords - records, maxIdle);
      }
    }
    return endPhase(records, readBytes, elapsed);
  }

  private Phase endPhase(long records, long bytes, Stopwatch elapsed) {
    return new Phase(
        records,
        bytes,
        elapsed.nanos(),
        latencyMicros.getIntervalHistogram(),
        endToEndMicros.getIntervalHistogram());
  }

  private void send(Integer partition, long dueNanos) throws InterruptedException {
    // The same limit for every system bounds the time that an overloaded one needs to catch up.
    // Unread records do not count, or a lagging consumer would shrink the producer's batches.
    await(acked, config.bufferBytes() / (load.valueBytes() + RECORD_OVERHEAD_BYTES));
    int from = (int) (sent * load.valueBytes() % RANDOM_BYTES);
    byte[] value = Arrays.copyOfRange(random, from, from + load.valueBytes());
    if (value.length >= Long.BYTES) {
      ByteBuffer.wrap(value).putLong(dueNanos);
    }
    byte[] key = load.keyed() ? ByteBuffer.allocate(Long.BYTES).putLong(sent).array() : null;
    sent++;
    sender.send(partition, key, value, (chosen, error) -> onAck(dueNanos, chosen, error));
  }

  private void onAck(long dueNanos, int partition, Throwable error) {
    if (error == null) {
      batchCounter.acked(partition);
      long nanos = System.nanoTime() - dueNanos;
      latencyMicros.recordValue(nanos / 1_000);
      if (series != null) {
        series.record(dueNanos, nanos);
      }
      acked.incrementAndGet();
    } else {
      sendError = error;
    }
  }

  private Void consume(Supplier<Driver.Receiver> receivers) {
    try (Driver.Receiver receiver = receivers.get()) {
      while (!closed) {
        received.addAndGet(receiver.poll(POLL_TIMEOUT, this::onValue));
      }
    }
    return null;
  }

  private void onValue(byte[] value) {
    endToEndMicros.recordValue((System.nanoTime() - ByteBuffer.wrap(value).getLong()) / 1_000);
  }

  private void awaitDelivered() throws InterruptedException {
    await(acked, 0);
    if (consumer != null) {
      await(received, 0);
    }
  }

  /** Waits until a count is at most {@code maxBehind} below that of the sent records. */
  private void await(AtomicLong count, long maxBehind) throws InterruptedException {
    if (behind(count) > maxBehind
        && !Waits.until(config.deliveryTimeout(), 1, () -> behind(count) <= maxBehind)) {
      throw timedOut(behind(count), config.deliveryTimeout());
    }
  }

  /** Returns how many of the sent records the count lacks. Throws if a client has failed. */
  private long behind(AtomicLong count) throws InterruptedException {
    onProgress.run();
    if (sendError != null) {
      throw new CommandException("a send to %s failed: %s", system, sendError.getMessage());
    }
    if (consumer != null && consumer.isDone()) {
      Calls.await(consumer, Duration.ZERO);
    }
    return sent - count.get();
  }

  private CommandException timedOut(long records, Duration limit) {
    return new CommandException(
        "%s did not deliver %,d records within %s; check the cluster",
        system, records, Formats.duration(limit));
  }

  @Override
  public void close() throws InterruptedException {
    closed = true;
    if (sender != null) {
      sender.close();
    }
    Waits.until(config.requestTimeout(), () -> consumer == null || consumer.isDone());
  }
}
