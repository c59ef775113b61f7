package io.millrace.client.internal.produce;

import java.util.LinkedHashMap;
import java.util.Map;

/**
 * Limits the bytes of the partial batches in flight to one broker. Under overload, records then
 * queue in the producer, where they merge into larger batches, and not in the broker, where each
 * batch costs a Raft round of its own.
 *
 * <p>Full batches cannot grow. They neither wait for the window nor count, so a busy partition
 * cannot keep the window closed to the quiet ones. A long link carries all full batches, and one
 * window of partial ones in each round trip.
 *
 * <p>A batch stops counting after {@link BatchScheduler#STALL_NANOS}. So in the worst case, when no
 * request gets a response, one window of partial batches still leaves in each such period. Belongs
 * to the sender thread.
 */
final class SendWindow {

  /**
   * The size of the window. It holds two requests of the largest size, so that the broker has one
   * to work on while the next is on its way.
   */
  static final int BYTES = 2 * ProduceRequests.MAX_REQUEST_BYTES;

  /** When each counted batch was sent, oldest first. */
  private final Map<ProducerBatch, Long> sentNanos = new LinkedHashMap<>();

  private long bytes;

  void sent(ProducerBatch batch, long nowNanos) {
    if (!batch.queue.isFull(batch) && sentNanos.putIfAbsent(batch, nowNanos) == null) {
      bytes += batch.bytes();
    }
  }

  void ended(ProducerBatch batch) {
    if (sentNanos.remove(batch) != null) {
      bytes -= batch.bytes();
    }
  }

  /**
   * Returns the current time if a partial batch may be sent. Otherwise, returns when to ask again
   * unless a response comes first.
   */
  long nextSendNanos(long nowNanos) {
    while (bytes >= BYTES) {
      var oldest = sentNanos.entrySet().iterator().next();
      long countsUntilNanos = oldest.getValue() + BatchScheduler.STALL_NANOS;
      if (countsUntilNanos > nowNanos) {
        return countsUntilNanos;
      }
      ended(oldest.getKey());
    }
    return nowNanos;
  }
}
