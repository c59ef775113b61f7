package io.millrace.broker.replica.lifecycle;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.Backoff;
import io.millrace.broker.raft.StateMachineFactory;
import io.millrace.broker.replica.Replica;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.broker.replica.repair.GroupMetadata;
import io.millrace.broker.replica.repair.RepairJob;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import org.jspecify.annotations.Nullable;

/**
 * The state of one Raft group on this broker across restarts of its replica. Only {@link
 * ReplicaManager} changes a slot, while holding its lock. Volatile fields may be read without it.
 */
final class ReplicaSlot {

  private static final long MIN_RESTART_DELAY_MILLIS = 500;
  private static final long MAX_RESTART_DELAY_MILLIS = 30_000;

  /** See {@link ReplicaManager} for the transitions. */
  enum State {
    STARTING,
    RUNNING,
    BACKOFF,
    REPAIRING,
    OFFLINE,
    STOPPED
  }

  final ReplicaSpec spec;
  final Lock lock = new ReentrantLock();

  /** Null for a placeholder, which only reports why a replica was not started. */
  private final @Nullable StateMachineFactory factory;

  /** Null for a placeholder. */
  private final @Nullable GroupMetadata metadata;

  final Backoff restartBackoff = new Backoff(MIN_RESTART_DELAY_MILLIS, MAX_RESTART_DELAY_MILLIS);

  volatile State state = State.STARTING;

  /** Set only while running. */
  volatile @Nullable Replica replica;

  /** Set only while repairing. */
  volatile @Nullable RepairJob repair;

  /** Why the replica is not running. */
  volatile String reason = "starting";

  /** The reason for the last completed repair, or empty. */
  volatile String lastRepairReason = "";

  /** Whether the log was closed with writes that may not be durable. */
  volatile boolean unsynced;

  /** Whether the topic was deleted, so that nothing needs to be saved when the replica stops. */
  volatile boolean deleted;

  /** Whether a power loss before the broker started is already reflected in the hard state. */
  boolean powerLossHandled;

  long startedNanos;

  ReplicaSlot(
      ReplicaSpec spec, @Nullable StateMachineFactory factory, @Nullable GroupMetadata metadata) {
    this.spec = spec;
    this.factory = factory;
    this.metadata = metadata;
  }

  boolean isPlaceholder() {
    return factory == null;
  }

  /** Returns the factory of a slot that is not a placeholder. A placeholder never starts. */
  StateMachineFactory factory() {
    return requireNonNull(factory);
  }

  GroupMetadata metadata() {
    return requireNonNull(metadata);
  }

  /** Resets the backoff if the replica ran long enough for its failure to count as a new one. */
  void recordUptime(long millis) {
    if (millis > MAX_RESTART_DELAY_MILLIS) {
      restartBackoff.reset();
    }
  }
}
