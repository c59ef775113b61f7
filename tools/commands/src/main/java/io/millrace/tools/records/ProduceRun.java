package io.millrace.tools.records;

import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.inspect.Calls;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.SignalException;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Threads;
import io.millrace.tools.cli.Throttler;
import io.millrace.tools.cli.Waits;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.function.Function;
import java.util.function.LongUnaryOperator;

/**
 * Sends lines in input order. A full producer buffer blocks the reading, which bounds memory use.
 * The first failure stops the reading, so that later lines do not overtake the failed one.
 */
final class ProduceRun {
  private static final Duration CALLBACK_TIMEOUT = Duration.ofSeconds(10);

  private final Producer<byte[], byte[]> producer;
  private final Duration deliveryTimeout;
  private final Progress progress;
  private final Outcomes outcomes = new Outcomes();
  private final Stopwatch elapsed = Stopwatch.start();
  private long bytes;
  private LongUnaryOperator lineOf = LongUnaryOperator.identity();

  ProduceRun(Producer<byte[], byte[]> producer, Duration deliveryTimeout, Progress progress) {

    this.producer = producer;
    this.deliveryTimeout = deliveryTimeout;
    this.progress = progress;
  }

  /**
   * Sends all lines, at most {@code rate} per second (0 for no limit). Waits for the outcome of
   * every sent record, even before throwing.
   *
   * @throws CommandException if a line is malformed, a record fails or the reader is stopped
   */
  void run(
      DelimitedReader lines,
      TextLines.Mode mode,
      Function<byte[], ProducerRecord<byte[], byte[]>> parser,
      double rate)
      throws InterruptedException {
    var text = new TextLines(lines, mode);
    lineOf = text::lineOf;
    var throttler = new Throttler(rate);
    boolean stopped;
    try {
      for (byte[] line = text.next(); line != null; line = text.next()) {
        if (lines.isStopped()) {
          break;
        }
        throttler.await();
        send(parser.apply(line), lines);
        showProgress();
      }
      stopped = lines.isStopped();
    } catch (IllegalArgumentException e) {
      throw new CommandException(
          "line %d: %s; only the lines before it were sent", text.lineNumber(), e.getMessage());
    } finally {
      flush();
    }
    if (outcomes.failed() > 0) {
      Outcomes.Failure first = outcomes.failures().get(0);
      throw new CommandException(
          "line %d: %s (%s; lines after %d were not sent)",
          text.lineOf(first.firstRecord()), first.text(), outcomes, text.lineOf(outcomes.sent()));
    }
    if (stopped) {
      throw new SignalException(
          "after line %d; later lines were not sent", text.lineOf(outcomes.sent()));
    }
  }

  private void send(ProducerRecord<byte[], byte[]> record, DelimitedReader lines) {
    outcomes.track(
        producer.send(record),
        (ack, error) -> {
          if (error != null) {
            lines.stop();
          }
        });
    bytes += record.key() == null ? 0 : record.key().length;
    bytes += record.value() == null ? 0 : record.value().length;
  }

  /** Keeps showing progress, so that an unavailable partition does not look like a hang. */
  private void flush() throws InterruptedException {
    Future<?> flush = Threads.start("millrace-flush", Executors.callable(producer::flush));
    Waits.until(
        deliveryTimeout,
        () -> {
          showProgress();
          return flush.isDone();
        });
    Calls.await(flush, CALLBACK_TIMEOUT);
    outcomes.awaitAll(CALLBACK_TIMEOUT);
    progress.clear();
  }

  private void showProgress() {
    if (progress.due()) {
      progress.show(
          "%,d acked, %,d in flight, %s", outcomes.done(), outcomes.inFlight(), throughput());
    }
  }

  private String throughput() {
    String records = Formats.count(elapsed.rate(outcomes.done()));
    return records + " records/s, " + Formats.bytes(elapsed.rate(bytes)) + "/s";
  }

  void report(Output output) {
    if (output.isTable()) {
      progress.step("%s in %s, %s", outcomes, elapsed, throughput());
      for (Outcomes.Failure failure : outcomes.failures()) {
        progress.step(
            "  %,d from line %d: %s",
            failure.records(), lineOf.applyAsLong(failure.firstRecord()), failure.text());
      }
      return;
    }
    var fields = new LinkedHashMap<String, Object>();
    fields.put("sent", outcomes.sent());
    fields.put("done", outcomes.done());
    fields.put("notDone", outcomes.notDone());
    fields.put("unknown", outcomes.unknown());
    fields.put("bytes", bytes);
    fields.put("seconds", elapsed.seconds());
    fields.put("errors", outcomes.failureRows());
    output.fields(fields);
  }
}
