package io.millrace.broker.partition.append;

import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Status;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.state.BatchId;
import io.millrace.broker.partition.state.GroupOutcome;
import io.millrace.broker.raft.ProposalCallback;
import io.millrace.broker.raft.ProposalFailure;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * A log entry that the {@link Sequencer} has proposed to Raft. Raft calls {@link #failed} only on
 * failure. On success it passes the proposal to {@link Partition#apply}.
 *
 * <p>Mutable fields are guarded by the sequencer's state lock.
 */
public abstract sealed class Proposal implements ProposalCallback {

  final Sequencer sequencer;
  final ByteBuffer batch;
  final long term;

  private Proposal(Sequencer sequencer, ByteBuffer batch, long term) {
    this.sequencer = sequencer;
    this.batch = batch;
    this.term = term;
  }

  /** Returns the bytes that count against the append budget. */
  int chargedBytes() {
    return 0;
  }

  @Override
  public final void failed(ProposalFailure failure) {
    sequencer.failed(this, failure);
  }

  /** A housekeeping entry, such as TIME, for which no request waits. */
  static final class OfControl extends Proposal {

    OfControl(Sequencer sequencer, ByteBuffer batch, long term) {
      super(sequencer, batch, term);
    }
  }

  /** A control entry for which a request waits. */
  public static final class OfCommand extends Proposal {

    /** Receives the outcomes of the entry's group commands before {@link #done}. */
    public final Consumer<List<GroupOutcome>> outcomes;

    /** Receives OK when the entry is applied, or else the error. */
    final Consumer<Status> done;

    OfCommand(
        Sequencer sequencer,
        ByteBuffer batch,
        long term,
        Consumer<List<GroupOutcome>> outcomes,
        Consumer<Status> done) {
      super(sequencer, batch, term);
      this.outcomes = outcomes;
      this.done = done;
    }
  }

  /** A record batch, with the original request and any retries that wait for its result. */
  public static final class OfRecords extends Proposal {

    /** The limit for waiting retries. A well-behaved client has at most one. */
    static final int MAX_PARKED = 8;

    /** Null if the producer is not idempotent. */
    final @Nullable BatchId id;

    final long createdNanos = Platform.current().nanoTime();

    private @Nullable Consumer<AppendResult> done;
    private List<Consumer<AppendResult>> parked = List.of();

    OfRecords(
        Sequencer sequencer,
        ByteBuffer batch,
        long term,
        @Nullable BatchId id,
        Consumer<AppendResult> done) {
      super(sequencer, batch, term);
      this.id = id;
      this.done = done;
    }

    @Override
    int chargedBytes() {
      return batch.remaining();
    }

    /** Adds a waiting retry. Returns false if the limit is reached. */
    boolean park(Consumer<AppendResult> retry) {
      if (parked.size() >= MAX_PARKED) {
        return false;
      }
      if (parked.isEmpty()) {
        parked = new ArrayList<>(2);
      }
      parked.add(retry);
      return true;
    }

    /** Removes and returns the original request's callback, or null if it was already removed. */
    @Nullable Consumer<AppendResult> takeFirst() {
      Consumer<AppendResult> first = done;
      done = null;
      return first;
    }

    List<Consumer<AppendResult>> takeParked() {
      List<Consumer<AppendResult>> waiting = parked;
      parked = List.of();
      return waiting;
    }
  }
}
