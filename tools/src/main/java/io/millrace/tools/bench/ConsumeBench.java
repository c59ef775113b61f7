package io.millrace.tools.bench;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Reader;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Formats;
import io.millrace.tools.cli.Progress;
import java.time.Duration;
import java.util.List;

/**
 * Reads records as fast as they come. A record's latency is the duration of the poll that returned
 * it: how long the application waited for it.
 */
final class ConsumeBench {
  private static final long POLL_MILLIS = 1_000;

  private final Reader<byte[], byte[]> reader;
  private final long records;
  private final Duration idleLimit;
  private final SteadyWindow window;
  private volatile boolean stop;

  ConsumeBench(
      Reader<byte[], byte[]> reader, long records, Duration idleLimit, SteadyWindow window) {
    this.reader = reader;
    this.records = records;
    this.idleLimit = idleLimit;
    this.window = window;
  }

  void run(Progress progress) {
    long read = 0;
    long startNanos = System.nanoTime();
    long lastRecordNanos = startNanos;
    while (read < records && !stop) {
      long begin = System.nanoTime();
      List<ConsumerRecord<byte[], byte[]>> polled = reader.poll(Duration.ofMillis(POLL_MILLIS));
      long now = System.nanoTime();
      for (ConsumerRecord<byte[], byte[]> record : polled) {
        window.done(now, now - begin, bytes(record));
      }
      read += polled.size();
      if (!polled.isEmpty()) {
        lastRecordNanos = now;
      } else if (now - lastRecordNanos >= idleLimit.toNanos()) {
        throw new CommandException(
            "no record for "
                + Formats.millis(idleLimit.toMillis())
                + " after "
                + Formats.count(read)
                + " of "
                + Formats.count(records)
                + "; "
                + reader.health().lines().findFirst().orElse("no further facts"));
      }
      if (progress.due()) {
        progress.show(
            Formats.count(read)
                + " of "
                + Formats.count(records)
                + " read, "
                + Formats.count(Math.round(read / Math.max((now - startNanos) / 1e9, 1e-3)))
                + " records/s");
      }
    }
    progress.clear();
  }

  private static long bytes(ConsumerRecord<byte[], byte[]> record) {
    return (record.key() == null ? 0 : record.key().length)
        + (record.value() == null ? 0 : record.value().length);
  }

  void stop() {
    stop = true;
    reader.wakeup();
  }
}
