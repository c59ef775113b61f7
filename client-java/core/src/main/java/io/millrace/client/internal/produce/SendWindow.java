package io.millrace.client.internal.produce;

import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Limits the number of partial batches in flight to one broker. Under overload, records then queue
 * in the producer, where they merge into larger batches, and not in the broker, where each batch
 * costs a Raft round of its own. A limit in bytes would admit more batches as they get smaller.
 *
 * <p>A long link needs many batches in flight, and a busy broker few. The time of an ack tells the
 * two apart, as in TCP Vegas (Brakmo and Peterson, 1995). While acks take little longer than the
 * fastest one, the limit nearly doubles in each round trip. While they are late, it halves.
 *
 * <p>Full batches cannot grow. They neither wait for the window nor count, so a busy partition
 * cannot keep the window closed to the quiet ones. A batch whose partition seems stuck stops
 * counting too. So when no request gets a response, a window of batches still leaves now and then.
 *
 * <p>Belongs to the sender thread.
 */
final class SendWindow {
  /** Enough for the broker to work on some batches while others wait for their fsync. */
  static final int MIN_BATCHES = 32;

  static final int MAX_BATCHES = 1024;

  /** The limit grows to at most this many times its use, so that an overload is soon contained. */
  private static final int HEADROOM = 4;

  /** An ack is late if it takes half as long again as the fastest, and this much more. */
  private static final long JITTER_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

  /** After this time at the smallest limit, the link itself may have become slower. */
  private static final long REMEASURE_NANOS = TimeUnit.SECONDS.toNanos(10);

  /**
   * A batch seems stuck after this many times the latest ack, and at the latest after the limit.
   */
  private static final int STUCK_FACTOR = 4;

  private static final long MAX_STUCK_NANOS = TimeUnit.SECONDS.toNanos(2);

  /** When each counted batch was sent, oldest first. */
  private final Map<Object, Long> sentNanos = new LinkedHashMap<>();

  private double limit = MIN_BATCHES;
  private long fastestNanos = Long.MAX_VALUE;
  private long measuredAtNanos;
  private long latestNanos;

  /** Counts a partial batch. */
  void sent(Object batch, long nowNanos) {
    sentNanos.putIfAbsent(batch, nowNanos);
  }

  /** Stops counting a batch that has failed, which says nothing about the broker's load. */
  void ended(Object batch) {
    sentNanos.remove(batch);
  }

  /** Adapts the limit to a response that has taken this long, and stops counting its batch. */
  void acknowledged(Object batch, long elapsedNanos, long nowNanos) {
    ended(batch);
    latestNanos = elapsedNanos;
    if (elapsedNanos < fastestNanos
        || (limit == MIN_BATCHES && nowNanos - measuredAtNanos > REMEASURE_NANOS)) {
      fastestNanos = elapsedNanos;
      measuredAtNanos = nowNanos;
    }
    if (elapsedNanos > fastestNanos * 3 / 2 + JITTER_NANOS) {
      limit = Math.max(MIN_BATCHES, limit - 0.5);
    } else if (limit < Math.min(MAX_BATCHES, HEADROOM * sentNanos.size())) {
      limit++;
    }
  }

  /**
   * Returns the current time if a partial batch may be sent. Otherwise, returns when to ask again
   * unless a response comes first.
   */
  long nextSendNanos(long nowNanos) {
    while (sentNanos.size() >= limit) {
      var oldest = sentNanos.entrySet().iterator().next();
      long stuckNanos = Math.min(STUCK_FACTOR * latestNanos, MAX_STUCK_NANOS);
      long countsUntilNanos =
          oldest.getValue() + Math.max(BatchScheduler.MAX_BUSY_WAIT_NANOS, stuckNanos);
      if (countsUntilNanos > nowNanos) {
        return countsUntilNanos;
      }
      ended(oldest.getKey());
    }
    return nowNanos;
  }
}
