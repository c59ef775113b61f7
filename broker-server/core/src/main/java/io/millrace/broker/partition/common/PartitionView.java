package io.millrace.broker.partition.common;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.partition.growth.BarrierGates;
import io.millrace.broker.raft.RaftGroup;
import java.util.concurrent.CompletableFuture;

/** What the parts of a partition may know of the whole: its offsets and its leader. Thread-safe. */
public interface PartitionView {

  PartitionId id();

  PartitionLog log();

  PartitionTransactions transactions();

  BarrierGates barrierGates();

  /** Returns the first readable offset. */
  long logStartOffset();

  /** Returns the offset after the last committed record that this replica has applied. */
  long highWatermark();

  /**
   * Returns the last stable offset (KIP-98): the first offset of any open transaction, or else the
   * high watermark. Every record below it is either committed or aborted for good.
   */
  long lastStableOffset();

  /** Returns the offset after the last record that is both committed and written locally. */
  long readableEnd();

  /** Returns the term in which this replica serves as the leader, or 0 if it does not. */
  long leaderTerm();

  /** Returns the time of the last applied TIME entry, or 0 if there is none. */
  long logTime();

  /** Checks that this replica considers itself the leader. */
  Status checkLeader();

  /**
   * Like {@link #checkLeader}, but also fails while a majority appears to be down. It suits
   * statistics and requests that take effect through the log, but does not rule out stale reads.
   */
  Status checkQuorumContact();

  /**
   * Asks a majority whether it still follows this leader ({@link RaftGroup#confirmLeadership}).
   * State that is read after a success includes every write acknowledged before this call. Without
   * the round, a leader that does not know that it was deposed would report old state as current:
   *
   * <pre>
   * broker 1   leads with high watermark 10, and is isolated
   * broker 2   is elected, and acknowledges offset 10
   * broker 1   reports 10 as the latest offset, so a reader that stops there misses the record
   * </pre>
   *
   * @return a future whose dependent actions must not block
   */
  CompletableFuture<Status> confirmLeader();

  /** Confirms that this replica still leads in the term in which the caller has read some state. */
  CompletableFuture<Status> confirmLeader(long term);

  /** Explains why this replica could not confirm that it leads. */
  Failure unconfirmed();

  /** Describes a failed read, and starts a repair if corruption caused it. */
  Failure readFailed(long offset, Exception cause);
}
