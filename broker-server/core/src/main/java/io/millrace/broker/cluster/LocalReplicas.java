package io.millrace.broker.cluster;

import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.protocol.message.TopicSettings;
import java.io.IOException;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;

/**
 * The operations that the {@link Reconciler} performs on local replicas and their directories.
 *
 * <p>Methods run on the reconciler thread and may block. They must be idempotent, because they are
 * repeated after a crash or an exception.
 */
public interface LocalReplicas {

  /** The state of a replica directory. */
  enum DirectoryState {
    MISSING,
    /** The directory exists, but its identity file is missing or corrupt. */
    EMPTY,
    /** The identity file matches the replica. */
    PRESENT,
    /** The identity file names a different cluster, generation or incarnation. */
    FOREIGN
  }

  /**
   * A replica to start.
   *
   * @param initialVoters brokers in the first configuration of the Raft group, preferred leader
   *     first
   */
  record Start(ReplicaId id, String topic, TopicSettings settings, List<Integer> initialVoters) {
    public Start {
      initialVoters = List.copyOf(initialVoters);
    }
  }

  /** Returns the replicas accepted by {@link #start}, regardless of their health. */
  Set<ReplicaId> running();

  /**
   * Lists the replica directories, except quarantined ones. An unreadable generation is reported as
   * 0.
   */
  Set<ReplicaId> directories();

  DirectoryState directory(ReplicaId id);

  /**
   * Durably creates replica directories, possibly in parallel, and returns the failures. The
   * identity file is written last, so a crash leaves an {@code EMPTY} directory. A replica that
   * joins an existing group is first marked as needing a resync.
   */
  Map<ReplicaId, Exception> createDirectories(Collection<ReplicaId> ids);

  /**
   * Starts a replica whose directory is {@code PRESENT}. The first start is recorded durably,
   * because a missing log means data loss from then on.
   */
  void start(Start replica) throws IOException;

  /** Stops a replica, durably quarantines its directory and clears {@link #markNotStarted}. */
  void stopAndQuarantine(ReplicaId id) throws IOException;

  /**
   * Stops replicas of deleted topics and deletes all their files, including quarantined ones. They
   * share their fsyncs. After a failure, any of them may be left.
   */
  void stopAndDelete(Collection<ReplicaId> ids) throws IOException;

  /**
   * Stops a replica that left its Raft group and deletes its directory and hard state. Never called
   * after a newer replica of the partition was created on this broker.
   */
  void discard(ReplicaId id) throws IOException;

  /**
   * Recreates a lost directory if the replica's hard state survived, so that it can resync under
   * the same identity. The replica is durably barred from voting first.
   *
   * @return false if the hard state is lost too, in which case nothing is changed
   */
  boolean recreateLost(ReplicaId id) throws IOException;

  /** Moves a replica that a restore has uploaded into place, and returns whether there was one. */
  boolean adoptRestored(ReplicaId id) throws IOException;

  /** Returns whether another broker is known to lead the partition. */
  boolean isLedElsewhere(ReplicaId id);

  /** Shows in the broker status why a replica is not running. */
  void markNotStarted(ReplicaId id, String topic, String reason);

  /** Clears {@link #markNotStarted} for a replica that is no longer assigned to this broker. */
  void forgetNotStarted(ReplicaId id);
}
