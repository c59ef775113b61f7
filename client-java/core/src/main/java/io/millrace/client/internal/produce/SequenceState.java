package io.millrace.client.internal.produce;

import io.millrace.client.internal.util.Ticks;
import io.millrace.protocol.message.TransactionRef;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * The idempotent producer's state machine for one partition (KIP-98). It assigns sequence numbers
 * and decides which batch may be sent next. It does no I/O and belongs to the sender thread.
 *
 * <p><b>Sequences.</b> A batch gets its producer id and sequence when it is first sent, and keeps
 * them across retries. A delayed copy of an earlier attempt is therefore either stored or
 * recognized as a duplicate. Sequences are never reused, even after a rejection.
 *
 * <p><b>Ordering.</b> After a failed attempt, nothing is sent until all in-flight attempts have
 * ended. The oldest unacknowledged batch is then resent alone, and the others follow once it is
 * stored. The broker accepts only the next sequence, so no batch can overtake another.
 *
 * <p><b>Gaps.</b> A batch that fails permanently leaves a gap in the sequence. The next batch is
 * sent alone with the <em>resume</em> flag, which lets the broker skip forward. This is safe even
 * if the failed batch's outcome is unknown:
 *
 * <ul>
 *   <li>If the leader has the failed batch, the next one simply follows it.
 *   <li>If not, the next batch is accepted across the gap, and a late copy of the failed one is
 *       rejected with SEQUENCE_BELOW_WINDOW. It is stored before all later batches, or never.
 *   <li>A deposed leader may accept a copy but cannot commit it. A new leader applies its whole log
 *       before accepting writes.
 * </ul>
 *
 * <p>Bumping the producer epoch instead (KIP-360) would renumber the later batches, whose earlier
 * attempts could then be stored as duplicates. A retry also reports its age, so that a broker that
 * has since expired the producer rejects it instead of storing it twice.
 *
 * <p><b>Fencing.</b> If the broker fences the producer id, batches already sent under it fail. The
 * others continue under a new id from sequence 0.
 *
 * <p><b>Transactions.</b> Each transaction has its own epoch (KIP-890) and its own instances of
 * this class, which start at sequence 0. A batch therefore cannot be built with the epoch of a
 * later transaction, however long it has waited.
 */
final class SequenceState {

  static final long NO_PRODUCER_ID = -1;

  /** Sequence numbers wrap to 0 after this value. */
  private static final int SEQUENCE_MASK = Integer.MAX_VALUE;

  private static final short EPOCH = 0;

  private static final long NO_GAP = Long.MAX_VALUE;

  private final PartitionQueue queue;

  /** Batches that were sent and have not yet succeeded or failed, in sequence order. */
  private final ArrayDeque<ProducerBatch> unresolved = new ArrayDeque<>();

  private long producerId = NO_PRODUCER_ID;

  /** The transaction of all batches, which replaces {@link #producerId}, or null. */
  private @Nullable TransactionRef transaction;

  private int nextSequence;
  private int inFlight;
  private boolean draining;

  /**
   * Index of the first batch after the first known gap, or NO_GAP. The broker reports any later gap
   * once this one has been crossed.
   */
  private long gapBefore = NO_GAP;

  private long nextIndex;
  private boolean idFenced;
  private int failures;
  private long notBeforeNanos;

  /** The broker that failed the last attempt and may no longer be the leader, or 0. */
  private int suspectedLeader;

  private String lastFailure = "";

  SequenceState(PartitionQueue queue) {
    this.queue = queue;
  }

  /** Makes all batches part of a transaction. Called before the first one is added. */
  void join(TransactionRef joined, int firstSequence) {
    transaction = joined;
    nextSequence = firstSequence;
  }

  /** Returns the transaction of all batches, or null. */
  @Nullable TransactionRef transaction() {
    return transaction;
  }

  /** Returns the sequence that the leader expects next. Requires {@link #canReroute}. */
  int firstUnstoredSequence() {
    return unresolved.isEmpty() ? nextSequence : unresolved.getFirst().sequence;
  }

  /** Returns false during a backoff, and while attempts are draining after a failure. */
  boolean maySend(long nowNanos) {
    return nowNanos >= notBeforeNanos && !((draining || failures > 0) && inFlight > 0);
  }

  /** Returns when the backoff ends. */
  long notBeforeNanos() {
    return notBeforeNanos;
  }

  /**
   * Returns the batch to send now, or null. The caller must then call {@link #sent}.
   *
   * @param flushNanos a batch created up to this time is sent even if it is not full
   * @param currentProducerId used if this partition has no id yet; may be NO_PRODUCER_ID
   */
  @Nullable ProducerBatch next(
      long nowNanos, long flushNanos, int maxInFlight, long currentProducerId) {
    if (!maySend(nowNanos)) {
      return null;
    }
    draining = false;
    for (ProducerBatch batch : unresolved) {
      if (!batch.inFlight()) {
        boolean wait = resumes(batch) && unresolved.peekFirst() != batch;
        return wait ? null : batch;
      }
    }
    if (windowFull(maxInFlight) || gapBefore != NO_GAP && !unresolved.isEmpty()) {
      return null;
    }
    if (idFenced) {
      if (!unresolved.isEmpty()) {
        return null;
      }
      producerId = NO_PRODUCER_ID;
    }
    if (producerId == NO_PRODUCER_ID && transaction == null) {
      if (currentProducerId == NO_PRODUCER_ID) {
        return null;
      }
      producerId = currentProducerId;
      nextSequence = 0;
      gapBefore = NO_GAP;
      idFenced = false;
    }
    ProducerBatch batch = queue.pollDue(flushNanos);
    if (batch == null) {
      return null;
    }
    // Added first, so that the sender finds and fails the batch if building it throws.
    unresolved.addLast(batch);
    if (transaction == null) {
      batch.build(producerId, EPOCH, nextSequence);
    } else {
      batch.build(transaction, nextSequence);
    }
    batch.index = nextIndex++;
    nextSequence = nextSequence + batch.recordCount() & SEQUENCE_MASK;

    return batch;
  }

  /**
   * Measures the window from the oldest unacknowledged batch. Responses can arrive out of order,
   * and that batch must stay among the last five, which the broker checks for duplicates.
   */
  private boolean windowFull(int maxInFlight) {
    ProducerBatch oldest = unresolved.peekFirst();
    return oldest != null && nextIndex - oldest.index >= maxInFlight;
  }

  /** Returns true if the batch needs the resume flag. */
  boolean resumes(ProducerBatch batch) {
    return batch.index >= gapBefore;
  }

  boolean isRetrying() {
    return failures > 0;
  }

  void sent(ProducerBatch batch, ProduceAttempt attempt) {
    batch.attempt = attempt;
    inFlight++;
  }

  private void endAttempt(ProducerBatch batch) {
    if (batch.attempt != null) {
      batch.attempt = null;
      inFlight--;
    }
  }

  void acknowledged(ProducerBatch batch) {
    endAttempt(batch);
    unresolved.remove(batch);
    if (resumes(batch)) {
      gapBefore = NO_GAP;
    }
    failures = 0;
    notBeforeNanos = 0;
    suspectedLeader = 0;
    lastFailure = "";
  }

  /**
   * Records a failed attempt that will be retried.
   *
   * @param gap true if the broker lacks the preceding batch or does not know the producer
   */
  void failed(ProducerBatch batch, boolean maybeStored, boolean gap, String reason) {
    endAttempt(batch);
    batch.maybeStored |= maybeStored;
    if (!draining) {
      draining = true;
      failures++;
    }
    lastFailure = reason;
    if (gap && unresolved.peekFirst() == batch) {
      gapBefore = Math.min(gapBefore, batch.index);
    }
  }

  /**
   * Records the leader's proof that a batch is not stored. Then no later batch is stored either.
   */
  void neverStored(ProducerBatch batch) {
    for (ProducerBatch each : unresolved) {
      each.maybeStored &= each.index < batch.index;
    }
  }

  /** Returns true if only a retry can show whether some batch is stored. */
  boolean hasUnknownOutcome() {
    return unresolved.stream().anyMatch(batch -> batch.maybeStored);
  }

  /** Returns true if the unresolved batches can go to other partitions without duplicates. */
  boolean canReroute() {
    return inFlight == 0 && !hasUnknownOutcome();
  }

  void suspectLeader(int broker) {
    suspectedLeader = broker;
  }

  boolean suspectsLeader() {
    return suspectedLeader != 0;
  }

  /** Ends the backoff if a suspected leader has been replaced. */
  void updateLeader(int broker) {
    if (suspectedLeader != 0 && broker != suspectedLeader) {
      suspectedLeader = 0;
      notBeforeNanos = 0;
    }
  }

  /** Records why nothing can be sent, for the delivery timeout message. */
  void blocked(String reason) {
    lastFailure = reason;
  }

  void waitUntil(long nanos) {
    notBeforeNanos = Math.max(notBeforeNanos, nanos);
  }

  int failures() {
    return failures;
  }

  String lastFailure() {
    return lastFailure;
  }

  /** Removes a batch that will not be retried, leaving a gap in the sequence. */
  void failedPermanently(ProducerBatch batch, String reason) {
    endAttempt(batch);
    unresolved.remove(batch);
    draining = true;
    gapBefore = Math.min(gapBefore, batch.index + 1);
    if (lastFailure.isEmpty()) {
      // An attempt's error is the root cause, so a timeout message must not replace it.
      lastFailure = reason;
    }
  }

  void producerFenced() {
    idFenced = true;
  }

  long producerId() {
    return producerId;
  }

  boolean idle() {
    return unresolved.isEmpty();
  }

  /** Returns the creation time of the oldest unresolved batch, or {@link Ticks#NEVER}. */
  long oldestNanos() {
    ProducerBatch oldest = unresolved.peekFirst();
    return oldest == null ? Ticks.NEVER : oldest.createdNanos;
  }

  /** Like {@link #oldestNanos}, but only for batches waiting for a retry. */
  long oldestWaitingNanos() {
    for (ProducerBatch batch : unresolved) {
      if (!batch.inFlight()) {
        return batch.createdNanos;
      }
    }
    return Ticks.NEVER;
  }

  /** Returns the batches in flight to a broker other than the leader. */
  List<ProducerBatch> inFlightElsewhere(int leader) {
    List<ProducerBatch> elsewhere = new ArrayList<>();
    for (ProducerBatch batch : unresolved) {
      ProduceAttempt attempt = batch.attempt;
      if (attempt != null && attempt.broker != leader) {
        elsewhere.add(batch);
      }
    }
    return elsewhere;
  }

  /** Returns when the oldest in-flight attempt was sent, or {@link Ticks#NEVER}. */
  long oldestAttemptNanos() {
    long oldest = Ticks.NEVER;
    for (ProducerBatch batch : unresolved) {
      if (batch.attempt != null) {
        oldest = Math.min(oldest, batch.attempt.sentNanos);
      }
    }
    return oldest;
  }

  /** Returns the batches that are waiting for a retry and were created before the given time. */
  List<ProducerBatch> waitingSinceBefore(long nanos) {
    List<ProducerBatch> old = new ArrayList<>();
    for (ProducerBatch batch : unresolved) {
      if (batch.createdNanos < nanos && !batch.inFlight()) {
        old.add(batch);
      }
    }
    return old;
  }

  /** Removes and returns all unresolved batches. */
  List<ProducerBatch> takeAll() {
    List<ProducerBatch> all = new ArrayList<>(unresolved);
    unresolved.clear();
    return all;
  }
}
