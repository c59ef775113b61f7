package io.millrace.tools.records;

import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.Header;
import io.millrace.tools.cli.Formats;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Throttler;
import io.millrace.tools.cli.Waits;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.CompletableFuture;

/**
 * Sends the lines of a stream in their order and counts how each ended.
 *
 * <p>Memory is bounded by the producer's buffer: a full one makes the reading wait. The first
 * failure stops the reading, because a later line of the same key must not overtake one that
 * failed; lines under way are still awaited.
 *
 * <p>Threads: {@link #run} on one thread; {@link #stop} and the getters from any.
 */
public final class ProduceRun {
  /** What the lines become. */
  public record Target(String topic, Integer partition, List<Header> headers) {}

  /** After a flush only callbacks are left to run. */
  private static final Duration CALLBACK_LIMIT = Duration.ofSeconds(10);

  /** So long without an acknowledgement before it is said that there is none. */
  private static final Duration QUIET = Duration.ofSeconds(3);

  private static final Duration FLUSH_POLL = Duration.ofMillis(100);

  private final Producer<byte[], byte[]> producer;
  private final Target target;
  private final KeyedLine.Parser parser;
  private final Throttler pacer;
  private final long maxBlockMillis;
  private final Duration quiet;
  private final Outcomes outcomes = new Outcomes();
  private final CompletableFuture<Void> stop = new CompletableFuture<>();
  private volatile long sent;
  private volatile long bytes;
  private volatile boolean atEnd;
  private final long startNanos = System.nanoTime();

  public ProduceRun(
      Producer<byte[], byte[]> producer,
      Target target,
      KeyedLine.Parser parser,
      double recordsPerSecond,
      long maxBlockMillis) {
    this(producer, target, parser, recordsPerSecond, maxBlockMillis, QUIET);
  }

  ProduceRun(
      Producer<byte[], byte[]> producer,
      Target target,
      KeyedLine.Parser parser,
      double recordsPerSecond,
      long maxBlockMillis,
      Duration quiet) {
    this.quiet = quiet;
    this.producer = producer;
    this.target = target;
    this.parser = parser;
    this.pacer = new Throttler(recordsPerSecond);
    this.maxBlockMillis = maxBlockMillis;
  }

  /**
   * Returns when every line that was sent is decided.
   *
   * @throws RuntimeException of a line that can not be sent; lines before it are decided then
   */
  public void run(LineReader lines, Progress progress) throws IOException, InterruptedException {
    try {
      byte[] line = lines.next();
      while (line != null && !stop.isDone()) {
        send(parser.parse(line, lines.lineNumber()), lines.lineNumber());
        if (progress.due()) {
          progress.show(progressLine());
        }
        line = lines.next();
      }
      // Input that can be stopped ends then, perhaps within a line.
      atEnd = line == null && !stop.isDone();
    } finally {
      flush(progress);
      outcomes.awaitEnded(sent, CALLBACK_LIMIT);
      progress.clear();
    }
  }

  /** With a word now and then: a cluster without a majority must not look like a hang. */
  private void flush(Progress progress) throws InterruptedException {
    // Not on the common pool: it has one thread on two processors, and this waits.
    CompletableFuture<Void> flushed =
        CompletableFuture.runAsync(
            producer::flush, task -> new Thread(task, "millrace-flush").start());
    long done = outcomes.done();
    long sinceNanos = System.nanoTime();
    while (!Waits.until(FLUSH_POLL, flushed::isDone)) {
      if (outcomes.done() != done) {
        done = outcomes.done();
        sinceNanos = System.nanoTime();
      }
      long silentNanos = System.nanoTime() - sinceNanos;
      if (silentNanos >= quiet.toNanos() && progress.due()) {
        progress.show(
            "waiting: nothing acknowledged for "
                + Formats.millis(silentNanos / 1_000_000)
                + ", "
                + Formats.count(sent - done - outcomes.failed(), "record")
                + " under way; see: bin/millrace cluster status");
      }
    }
    flushed.join();
  }

  private void send(KeyedLine line, long lineNumber) throws InterruptedException {
    pacer.await();
    var record =
        new ProducerRecord<>(
            target.topic(), target.partition(), line.key(), line.value(), target.headers(), null);
    var receipt = producer.sendBlocking(record, Duration.ofMillis(maxBlockMillis));
    sent++;
    bytes += line.value().length + (line.key() == null ? 0 : line.key().length);
    receipt.whenComplete(
        (stored, failure) -> {
          if (failure == null) {
            outcomes.succeeded();
          } else {
            stop();
            outcomes.failed(lineNumber, failure);
          }
        });
  }

  /** Ends the reading after the line in hand. */
  public void stop() {
    stop.complete(null);
  }

  /** Done when nothing more is to be read. */
  CompletableFuture<?> stopped() {
    return stop;
  }

  /** Whether all lines were read, so that a stop left none behind. */
  boolean atEnd() {
    return atEnd;
  }

  public Outcomes outcomes() {
    return outcomes;
  }

  public long sent() {
    return sent;
  }

  public long bytes() {
    return bytes;
  }

  public double seconds() {
    return (System.nanoTime() - startNanos) / 1e9;
  }

  private String progressLine() {
    double seconds = Math.max(seconds(), 1e-3);
    return String.format(
        Locale.ROOT,
        "sent %s, done %s, %s records/s, %s/s",
        Formats.count(sent),
        Formats.count(outcomes.done()),
        Formats.count(Math.round(outcomes.done() / seconds)),
        Formats.bytes(bytes / seconds));
  }
}
