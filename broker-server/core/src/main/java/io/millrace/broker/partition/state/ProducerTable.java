package io.millrace.broker.partition.state;

import io.millrace.broker.limit.LimitExceededException;
import io.millrace.broker.partition.message.ProducerImage;
import io.millrace.common.ErrorCode;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Checks the sequence numbers of idempotent producers (KIP-98), so that their batches are stored
 * once and in order.
 *
 * <ul>
 *   <li>A known producer's batch must have the next sequence. An earlier batch is a duplicate if it
 *       is in flight or among the last five. Otherwise its outcome is unknown.
 *   <li>An unknown producer must start at sequence 0 or set <em>resume</em>, which states that it
 *       has no earlier unresolved batch. Resume also lets a known producer skip abandoned batches.
 *   <li>A rejected batch blocks later ones until it is retried.
 *   <li>After a proposal fails, new batches wait until all in-flight ones are resolved.
 *   <li>A retry from a producer that may have expired is rejected with an unknown outcome.
 * </ul>
 *
 * <p>For example, with one record per batch:
 *
 * <pre>
 * the producer sends       the leader
 * sequence 7               appends it at offset 40; the ack is lost
 * sequence 7               finds it among the last five: acks offset 40, appends nothing
 * sequence 8               is out of capacity, and rejects it
 * sequence 9               rejects it, or it would be stored before 8
 * sequence 8               appends it at offset 41
 * sequence 9               appends it at offset 42
 * </pre>
 *
 * <p>The committed state is replicated and checkpointed. The pending state exists only on the
 * leader. Not thread-safe, but only the apply thread changes the committed state, so that thread
 * may read it without a lock.
 *
 * @param <H> the handle of a batch that is proposed but not yet applied
 */
public final class ProducerTable<H> {

  /** Allows for the granularity of log time and for clock differences between leaders. */
  private static final long CLOCK_MARGIN_MILLIS = 10 * 60 * 1000L;

  /** The heap usage of a producer's committed or pending state. */
  public static final long PRODUCER_BYTES = 340;

  private final CommittedProducers committed;
  private final PendingProducers<H> pendingProducers;
  private final ProducerMemory memory;
  private long expiredBefore;

  /** Creates a table that throttles new producers while they do not fit into the quota. */
  public ProducerTable(ProducerMemory memory) {
    this.memory = memory;
    committed = new CommittedProducers(memory);
    pendingProducers = new PendingProducers<>(memory);
  }

  /**
   * Checks a batch without changing state. The caller then records its acceptance or rejection.
   *
   * @param batch is only read to recognize the retry of a batch that a restore has brought back. In
   *     every other respect, a restored producer counts as unknown.
   * @param maybeStoredSince the earliest time at which an earlier attempt may have stored the
   *     batch, or {@code Long.MAX_VALUE} if there was no such attempt
   */
  public Decision<H> decide(BatchId id, ByteBuffer batch, boolean resume, long maybeStoredSince) {
    CommittedProducers.Producer producer = committed.get(id.producerId());
    if (producer != null && producer.isRestored()) {
      Decision<H> restored = duplicate(BatchId.ofContent(batch), producer.window, null);
      if (restored != null) {
        return restored;
      }
    }

    PendingProducers.PendingState<H> state = pendingProducers.get(id.producerId());
    if (producer != null && id.epoch() < producer.epoch) {
      return fenced(id, producer.epoch);
    }
    if (state != null && id.epoch() < state.epoch()) {
      return fenced(id, state.epoch());
    }
    BatchWindow window = window(id, producer);
    Decision<H> duplicate = duplicate(id, window, state);
    if (duplicate != null) {
      return duplicate;
    }
    if (state != null && state.draining()) {
      return reject(ErrorCode.NOT_READY, id + ": earlier in-flight batches are unresolved; retry");
    }
    int first = id.firstSequence();
    if (!resume && state != null && state.epoch() == id.epoch() && isBlocked(state, first)) {
      return reject(
          ErrorCode.OUT_OF_ORDER_SEQUENCE,
          id + ": sequence " + state.blockedAt() + " was rejected and must be retried first");
    }
    int last = lastSequence(id, window, state);
    if (last == Sequences.NONE && maybeStoredSince < expiredBefore + CLOCK_MARGIN_MILLIS) {
      return reject(
          ErrorCode.SEQUENCE_BELOW_WINDOW,
          id + ": the producer may have expired since the first attempt; the outcome is unknown");
    }
    return last == Sequences.NONE
        ? decideUnknown(id, resume, producer != null && !producer.isRestored())
        : decideKnown(id, resume, Sequences.next(last));
  }

  private @Nullable BatchWindow window(BatchId id, CommittedProducers.@Nullable Producer producer) {
    return producer != null && producer.epoch == id.epoch() ? producer.window : null;
  }

  /** Returns the last in-flight or stored sequence of the producer's epoch, or NONE. */
  private int lastSequence(
      BatchId id, @Nullable BatchWindow window, PendingProducers.@Nullable PendingState<H> state) {
    int last = state == null ? Sequences.NONE : state.lastSequence(id.epoch());
    return last == Sequences.NONE && window != null ? window.newestSequence() : last;
  }

  /** Returns the decision for a retry of an in-flight or stored batch, or null for any other. */
  private @Nullable Decision<H> duplicate(
      BatchId id, @Nullable BatchWindow window, PendingProducers.@Nullable PendingState<H> state) {
    H pending = state == null ? null : state.find(id);
    if (pending != null) {
      return new Decision.DuplicatePending<>(pending);
    }
    if (window == null) {
      return null;
    }
    int age = window.find(id.firstSequence(), id.lastSequence());
    return age < 0 ? null : new Decision.Duplicate<>(window.baseOffset(age), window.term(age));
  }

  private boolean isBlocked(PendingProducers.PendingState<H> state, int first) {
    return state.blockedAt() != Sequences.NONE && Sequences.distance(state.blockedAt(), first) > 0;
  }

  private Decision<H> decideUnknown(BatchId id, boolean resume, boolean idIsKnown) {
    if (!idIsKnown) {
      try {
        memory.of(id.producerId()).check(PRODUCER_BYTES);
      } catch (LimitExceededException e) {
        return reject(ErrorCode.THROTTLED, id + ": " + e.text()); // Idle producers will expire.
      }
    }
    if (id.firstSequence() != 0 && !resume) {
      return reject(
          idIsKnown ? ErrorCode.OUT_OF_ORDER_SEQUENCE : ErrorCode.UNKNOWN_PRODUCER,
          id + ": a new producer or epoch must start at sequence 0 or set resume");
    }

    return new Decision.Accept<>();
  }

  private Decision<H> decideKnown(BatchId id, boolean resume, int expected) {
    int ahead = Sequences.distance(expected, id.firstSequence());
    if (ahead == 0 || (ahead > 0 && resume)) {
      return new Decision.Accept<>();
    }
    if (ahead > 0) {
      return reject(ErrorCode.OUT_OF_ORDER_SEQUENCE, id + ": expected sequence " + expected);
    }
    return reject(
        ErrorCode.SEQUENCE_BELOW_WINDOW,
        "%s: expected sequence %s. The batch is not among the last %s, so its outcome is unknown"
            .formatted(id, expected, BatchWindow.CAPACITY));
  }

  private Decision<H> fenced(BatchId id, short epoch) {
    return reject(
        ErrorCode.PRODUCER_FENCED, id + ": fenced by epoch " + epoch + " of the same producer");
  }

  private Decision<H> reject(ErrorCode code, String text) {
    return new Decision.Reject<>(code, text);
  }

  /** Records that a batch is about to be proposed. */
  public void accepted(BatchId id, H handle) {
    pendingProducers.accepted(id, handle);
  }

  /** Records that a batch was not proposed, which blocks the producer's later batches. */
  public void rejected(BatchId id) {
    CommittedProducers.Producer producer = committed.get(id.producerId());
    if (producer != null && id.epoch() < producer.epoch) {
      return;
    }
    PendingProducers.PendingState<H> state = pendingProducers.get(id.producerId());
    int last = lastSequence(id, window(id, producer), state);
    if (last != Sequences.NONE
        && Sequences.distance(Sequences.next(last), id.firstSequence()) < 0) {
      // This sequence can never be accepted, so waiting for it would block the producer forever.
      pendingProducers.unblock(id);
    } else if (state != null
        || producer != null
        || memory.of(id.producerId()).room() >= PRODUCER_BYTES) {
      pendingProducers.rejected(id);
    }
  }

  /** Records a committed batch and returns its in-flight handle, or null. */
  public @Nullable H applied(BatchId id, long baseOffset, long term, long logTime) {
    committed.applied(id, baseOffset, term, logTime);
    return pendingProducers.applied(id);
  }

  /**
   * Records a failed proposal.
   *
   * @param certainlyNotAppended if false, the batch may still commit and stays in flight
   */
  public void failed(BatchId id, H handle, boolean certainlyNotAppended) {
    pendingProducers.failed(id, handle, certainlyNotAppended);
  }

  /** Handles leadership resuming in the same term after an aborted transfer. */
  public void resumed() {
    pendingProducers.resumed();
  }

  /** Drops the leader-only state and returns the in-flight handles. */
  public List<H> clearPending() {
    return pendingProducers.clear();
  }

  /** Removes the producers whose last batch is older than a log time, and returns their number. */
  public int expire(long idleSinceBefore) {
    expiredBefore = Math.max(expiredBefore, idleSinceBefore);
    return committed.expire(idleSinceBefore);
  }

  /** Returns whether the owner of some producer uses over half of the memory that it may use. */
  public boolean isMemoryScarce() {
    return memory.isScarce();
  }

  /**
   * Forgets which batches of unknown producers were rejected. Nothing else would free that memory,
   * and the sequence check still rejects a batch after a gap.
   */
  public void forgetRejections() {
    pendingProducers.forgetIdle(id -> committed.get(id) == null);
  }

  /** Releases the table's heap accounting when the replica stops. */
  public void discard() {
    memory.discard();
  }

  /** Returns the highest log time that was passed to {@link #expire}, or 0. */
  long expiredBefore() {
    return expiredBefore;
  }

  /** Returns the last log time of the longest-idle producer, or {@code Long.MAX_VALUE}. */
  public long oldestLogTime() {
    return committed.oldestLogTime();
  }

  /** Returns the number of producers with leader-only state. */
  public int pendingCount() {
    return pendingProducers.size();
  }

  public List<ProducerImage> toImage() {
    return committed.toImage();
  }

  public void restore(List<ProducerImage> images, long expiredBefore) {
    this.expiredBefore = expiredBefore;
    committed.restore(images);
  }
}
