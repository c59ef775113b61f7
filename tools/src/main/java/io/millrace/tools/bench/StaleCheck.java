package io.millrace.tools.bench;

import io.millrace.client.producer.RecordMetadata;
import io.millrace.tools.fault.Workload;

/**
 * Detects acks that a deposed leader must not have sent, for one partition. Thread-safe.
 *
 * <p>An ack from an old term is merely late if the record was committed before the election. It is
 * stale if the record was sent after the new leader's first ack, or if the new leader has used its
 * offset. No majority can have stored such a record in the old term (Raft, section 5.1).
 */
final class StaleCheck implements Workload.AckListener {
  // The highest term seen, and its first ack.
  private long term;
  private long firstOffset;
  private long firstAckNanos;

  private long lateAcks;
  private long staleAcks;

  @Override
  public synchronized void onAck(RecordMetadata ack, long sentNanos, long ackNanos) {
    // The ack of a deduplicated retry carries the term of the original attempt.
    if (ack.duplicate() || ack.term() == term) {
      return;
    }
    if (ack.term() > term) {
      term = ack.term();
      firstOffset = ack.offset();
      firstAckNanos = ackNanos;
    } else if (sentNanos - firstAckNanos > 0 || ack.offset() >= firstOffset) {
      staleAcks++;
    } else {
      lateAcks++;
    }
  }

  /**
   * Checks an ack from a {@link StaleLeaderProbe}. It is valid only if the broker was re-elected.
   */
  synchronized void onProbeAck(long ackTerm, long deposedTerm) {
    if (ackTerm <= deposedTerm) {
      staleAcks++;
    }
  }

  synchronized long term() {
    return term;
  }

  synchronized long lateAcks() {
    return lateAcks;
  }

  synchronized long staleAcks() {
    return staleAcks;
  }
}
