package io.millrace.inspect;

import static java.util.Objects.requireNonNull;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.RecordCursor;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Finds where the last records of several partitions begin. Subtracting from the end offsets would
 * not do, because compaction and aborted transactions leave offsets without a record.
 *
 * <p>It walks backwards through all partitions, always in the one whose next record has the newest
 * timestamp. A log can only be read forwards, so it reads windows that double in size.
 */
public final class LastRecords {
  private static final int FIRST_WINDOW = 100;

  /** Bounds the memory of one partition. */
  private static final int MAX_WINDOW_RECORDS = 10_000;

  private record Stamp(long offset, long timestamp) {}

  /** The records that the walk through one partition has read, but not yet passed. */
  private static final class Tail {
    final Deque<Stamp> stamps = new ArrayDeque<>();
    long unreadEnd;
    long window;

    Tail(long end, long window) {
      this.unreadEnd = end;
      this.window = window;
    }

    boolean add(RecordCursor record) {
      if (stamps.size() == MAX_WINDOW_RECORDS) {
        unreadEnd = stamps.removeFirst().offset + 1;
        window = MAX_WINDOW_RECORDS;
      }
      return stamps.add(new Stamp(record.offset(), record.timestamp()));
    }
  }

  private LastRecords() {}

  /**
   * Returns offsets from which {@code count} records lead up to {@code ends}, or {@code starts} if
   * there are fewer. Blocks while it reads.
   *
   * @param timeout the longest wait for one batch
   */
  public static Map<TopicPartition, Long> find(
      MillraceClient client,
      Map<TopicPartition, Long> starts,
      Map<TopicPartition, Long> ends,
      long count,
      Duration timeout) {
    Map<TopicPartition, Tail> tails = new LinkedHashMap<>();
    ends.forEach(
        (partition, end) -> tails.put(partition, new Tail(end, Math.min(count, FIRST_WINDOW))));
    Map<TopicPartition, Long> found = new HashMap<>(ends);
    for (long passed = 0; passed < count; passed++) {
      while (refill(client, tails, starts, timeout)) {
        // A window may contain no record.
      }
      var newest =
          tails.entrySet().stream()
              .filter(each -> !each.getValue().stamps.isEmpty())
              .max(Comparator.comparingLong(each -> each.getValue().stamps.getLast().timestamp));
      if (newest.isEmpty()) {
        return starts;
      }
      found.put(newest.get().getKey(), newest.get().getValue().stamps.removeLast().offset);
    }
    return found;
  }

  /** Reads the previous window of each tail that is used up. Returns false if there is none. */
  private static boolean refill(
      MillraceClient client,
      Map<TopicPartition, Tail> tails,
      Map<TopicPartition, Long> starts,
      Duration timeout) {
    Map<TopicPartition, Long> from = new HashMap<>();
    Map<TopicPartition, Long> to = new HashMap<>();
    tails.forEach(
        (partition, tail) -> {
          if (tail.stamps.isEmpty() && tail.unreadEnd > requireNonNull(starts.get(partition))) {
            to.put(partition, tail.unreadEnd);
            tail.unreadEnd = Math.max(starts.get(partition), tail.unreadEnd - tail.window);
            tail.window *= 2;
            from.put(partition, tail.unreadEnd);
          }
        });
    if (from.isEmpty()) {
      return false;
    }
    try (var scanner =
        new RecordScanner(
            Batches.reader(client, MAX_WINDOW_RECORDS, DataLossPolicy.SKIP), from, to)) {
      for (var batch = scanner.next(timeout); batch != null; batch = scanner.next(timeout)) {
        Batches.forEach(
            batch,
            requireNonNull(to.get(batch.topicPartition())),
            requireNonNull(tails.get(batch.topicPartition()))::add);
      }
    }
    return true;
  }
}
