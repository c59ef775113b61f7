package io.millrace.broker.raft;

import com.google.protobuf.ByteString;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/**
 * The replicated state machine of a Raft group: a partition or the cluster metadata.
 *
 * <p>Threading: unless noted otherwise, methods run on the group's state machine thread in log
 * order. They must not wait for a lock that is held during {@link RaftGroup#propose}.
 *
 * <p>An exception from {@link #apply} stops the replica. Throw only if the entry cannot be applied
 * at all, for example because its type is unknown.
 */
public interface ReplicaStateMachine {

  /**
   * Applies a committed data entry.
   *
   * @param batch the read-only entry. Its base offset and leader epoch fields may not be assigned
   *     yet and must not be used.
   * @param local the callback passed to {@link RaftGroup#propose}, or null if the entry was
   *     proposed on another broker or is being replayed
   */
  void apply(long index, long term, ByteBuffer batch, @Nullable ProposalCallback local);

  /** Called after a series of {@link #apply} calls, so that waiters can be woken once. */
  void entriesApplied(long lastIndex);

  /**
   * Called on the log's writer thread after an append or truncation. The entry may already have
   * been applied, if other replicas committed it first. Must not block.
   */
  default void logWritten(long lastIndex) {}

  /**
   * Returns whether so many committed entries wait for the local disk that proposals will soon be
   * throttled. Any thread may call it. Must not block.
   */
  default boolean hasWriteBacklog() {
    return false;
  }

  /** Called when this replica is the leader and has applied all entries of earlier terms. */
  void leaderStarted(long term);

  /**
   * Called when this replica stops being the leader.
   *
   * @param sameTermMayResume true for a leadership transfer. If the transfer fails, {@link
   *     #leaderStarted} is called again with the same term and in-flight proposals can still
   *     commit.
   */
  void leaderStopped(boolean sameTermMayResume);

  /** Called when a follower learns of a new leader, or with 0 when it loses its leader. */
  void leaderChanged(int leaderBrokerId, long term);

  /** Serializes the complete state as of the last applied entry. */
  ByteString checkpoint();

  /**
   * Like {@link #checkpoint}, for a backup. Called on any thread, while no entry is being applied.
   */
  default ByteString copyOfState() {
    return checkpoint();
  }

  /** Restores the state from a checkpoint. Called at most once, before any entry is applied. */
  void restore(ByteString image, long index, long term);

  /**
   * Returns whether all records below the offset have been deleted on purpose. Called on any
   * thread, after the log has been replayed.
   */
  default boolean isValidLogStart(long offset) {
    return true;
  }

  /**
   * Returns whether followers act on this state. If so, the leader tells them of each commit at
   * once, instead of with the next entry or periodic heartbeat. Called on any thread.
   */
  default boolean isReadOnFollowers() {
    return false;
  }

  /**
   * Returns whether the applied state has a change that must not wait for the periodic checkpoint.
   * The apply thread then writes one itself, so this must be rare.
   */
  default boolean needsCheckpoint() {
    return false;
  }

  /** Called on any thread when the replica fails. */
  void failed(String reason);
}
