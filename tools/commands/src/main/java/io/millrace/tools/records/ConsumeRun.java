package io.millrace.tools.records;

import static java.util.Objects.requireNonNull;

import io.millrace.client.consumer.Reader;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.SignalException;
import io.millrace.tools.cli.Stopwatch;
import java.io.IOException;
import java.io.PrintStream;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/** Prints the records of a reader's assigned partitions. Only {@link #stop} is thread-safe. */
final class ConsumeRun {
  private static final Duration POLL_TIMEOUT = Duration.ofMillis(200);
  private static final Duration HEALTH_INTERVAL = Duration.ofSeconds(5);

  /**
   * When to stop reading.
   *
   * @param endOffsets exclusive end offsets, or null to follow the topic
   * @param maxRecords 0 for no limit
   * @param idleTimeout zero for no limit. Reaching it is an error unless following the topic.
   */
  record Limits(
      @Nullable Map<TopicPartition, Long> endOffsets, long maxRecords, Duration idleTimeout) {
    boolean follow() {
      return endOffsets == null;
    }

    boolean includes(TopicPartition partition, long offset) {
      return follow() || offset < requireNonNull(requireNonNull(endOffsets).get(partition));
    }
  }

  private final Reader<byte[], byte[]> reader;
  private final RecordFormat format;
  private final PrintStream out;
  private final Limits limits;
  private final OutageCheck outages;
  private volatile boolean stopped;
  private long records;

  ConsumeRun(
      Reader<byte[], byte[]> reader,
      RecordFormat format,
      PrintStream out,
      Limits limits,
      OutageCheck outages) {
    this.reader = reader;
    this.format = format;
    this.out = out;
    this.limits = limits;
    this.outages = outages;
  }

  /**
   * Returns the number of records printed. Also stops when the output fails or is closed.
   *
   * @throws CommandException if a signal or the idle timeout comes before the end offsets, or the
   *     timeout ends during an outage
   */
  long run(Progress progress) throws IOException {
    try {
      return printAll(progress);
    } finally {
      progress.clear();
    }
  }

  private long printAll(Progress progress) throws IOException {
    Stopwatch elapsed = Stopwatch.start();
    Stopwatch idle = elapsed;
    Stopwatch sinceHealthCheck = elapsed;
    while (!isFinished() && !out.checkError()) {
      boolean timedOut = !limits.idleTimeout().isZero() && idle.hasElapsed(limits.idleTimeout());
      if (stopped
          || (limits.follow() ? outages.isIdle(timedOut, () -> firstError(reader)) : timedOut)) {
        return endEarly();
      }
      if (poll()) {
        idle = Stopwatch.start();
      }
      // An outage must not look like a topic without new records.
      if (sinceHealthCheck.hasElapsed(HEALTH_INTERVAL)) {
        sinceHealthCheck = Stopwatch.start();
        firstError(reader).ifPresent(progress::step);
      }
      if (progress.due()) {
        progress.show("%,d records, %,d records/s", records, elapsed.rate(records));
      }
    }
    return records;
  }

  /** Prints the next records. Returns false if none arrived. */
  private boolean poll() throws IOException {
    var polled = reader.poll(POLL_TIMEOUT);
    for (var record : polled) {
      var partition = new TopicPartition(record.topic(), record.partition());
      if (!reachedMax() && limits.includes(partition, record.offset())) {
        format.write(record, null, out);
        records++;
      }
    }
    return !polled.isEmpty();
  }

  private long endEarly() {
    if (limits.follow()) {
      return records;
    }
    String count = Formats.count(records, "record");
    if (stopped) {
      throw new SignalException("after %s, before the end of the topic", count);
    }
    throw new CommandException(
        "timed out after %s, before the end of the topic; %s",
        count, firstError(reader).orElse("try a longer --timeout"));
  }

  private boolean reachedMax() {
    return limits.maxRecords() > 0 && records >= limits.maxRecords();
  }

  private boolean isFinished() {
    return reachedMax()
        || (!limits.follow()
            && requireNonNull(limits.endOffsets()).keySet().stream()
                .noneMatch(partition -> limits.includes(partition, reader.position(partition))));
  }

  /**
   * A line of {@link Reader#health} ends with the partition's last error in parentheses, if any.
   */
  private static Optional<String> firstError(Reader<?, ?> reader) {
    return reader.health().lines().filter(line -> line.endsWith(")")).findFirst();
  }

  void stop() {
    stopped = true;
    reader.wakeup();
  }
}
