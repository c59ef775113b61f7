package io.millrace.broker.partition.append;

import io.millrace.broker.partition.message.ProducerExpireEntry;
import io.millrace.broker.partition.message.TimeEntry;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import java.nio.ByteBuffer;

/**
 * Decides when the leader appends TIME and PRODUCER_EXPIRE entries.
 *
 * <p>TIME entries define <em>log time</em>, a clock that is identical on all replicas. It follows
 * the cluster time of the leader, not its wall clock. It never decreases: no entry is due while the
 * leader's clock is earlier than the log time.
 *
 * <p>Guarded by the sequencer's state lock.
 */
public final class LogClock {

  /** The resolution of log time. The first batch after this interval gets a TIME entry. */
  public static final long INTERVAL_MILLIS = 1000;

  private long applied;
  private long proposed;
  private boolean expiryProposed;
  private boolean ahead;

  /** Returns the log time of the last applied entry. */
  long applied() {
    return applied;
  }

  void timeApplied(long logTime) {
    applied = logTime;
  }

  boolean timeDue(long now) {
    return now - Math.max(applied, proposed) >= INTERVAL_MILLIS;
  }

  /** Returns true once when the log time is found to be ahead of the leader's cluster time. */
  boolean isNewlyAhead(long now) {
    boolean wasAhead = ahead;
    ahead = applied - now > INTERVAL_MILLIS;
    return ahead && !wasAhead;
  }

  boolean expiryDue(long cutoff, long oldestProducerLogTime) {
    return !expiryProposed && oldestProducerLogTime < cutoff;
  }

  ByteBuffer timeEntry(long now) {
    return ControlBatch.encode(
        ControlType.TIME, TimeEntry.newBuilder().setLogTimeMillis(now).build());
  }

  ByteBuffer expiryEntry(long cutoff) {
    return ControlBatch.encode(
        ControlType.PRODUCER_EXPIRE,
        ProducerExpireEntry.newBuilder().setIdleSinceBeforeMillis(cutoff).build());
  }

  void timeProposed(long logTime) {
    proposed = logTime;
  }

  void expiryProposed() {
    expiryProposed = true;
  }

  void expiryApplied() {
    expiryProposed = false;
  }

  /** Discards the proposed values, because their entries may never be applied. */
  void forgetProposed() {
    proposed = 0;
    expiryProposed = false;
  }
}
