package io.millrace.broker.replica;

import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.raft.Replica;
import io.millrace.broker.raft.ReplicaSpec;
import io.millrace.broker.raft.StateMachineFactory;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * One group on this broker over all its starts; a replica that ended gives way to a new one.
 *
 * <p>Threads: changed by whoever holds this object's monitor; what is volatile is read by any.
 */
final class ReplicaSlot {

  private static final long FIRST_PAUSE_MILLIS = 500;
  private static final long MAX_PAUSE_MILLIS = 30_000;

  enum State {
    STARTING,
    RUNNING,
    /** Ended by itself; will be started again. */
    WAITING,
    /** Must not vote before its log is complete; will be started again then. */
    REFILLED,
    /** Will not be started again by itself. */
    NOT_STARTED,
    STOPPED
  }

  final ReplicaSpec spec;

  /** Null if it is only shown as not started. */
  final StateMachineFactory factory;

  volatile State state = State.STARTING;

  /** Why it does not run. */
  volatile String reason = "starting";

  volatile Replica replica;

  /** Until the next start, should this one fail. */
  private long pauseMillis = FIRST_PAUSE_MILLIS;

  /** When the present replica started. */
  long startedNanos;

  /** The log failed in this process: nothing above this mark of it may be kept. */
  RecoveryPoint failedAbove;

  /** Its log was closed with bytes that may not be on disk. */
  volatile boolean unsynced;

  /** Whether it was judged what the last power loss did to it; once per life of this broker. */
  boolean powerLossJudged;

  /** Why it was refilled since this broker started; empty if it was not. */
  volatile String refilledBecause = "";

  /** When the last sync by time began; of the task that begins them. */
  long lastSyncMillis;

  /** One by time is waiting or under way. */
  final AtomicBoolean syncing = new AtomicBoolean();

  ReplicaSlot(ReplicaSpec spec, StateMachineFactory factory) {
    this.spec = spec;
    this.factory = factory;
  }

  String name() {
    return spec.name();
  }

  String groupId() {
    return spec.groupId();
  }

  /** How long to wait before the next start; twice as long after each failure in a row. */
  long nextPauseMillis() {
    long pause = pauseMillis;
    pauseMillis = Math.min(MAX_PAUSE_MILLIS, pause * 2);
    return pause;
  }

  /** It ended after so long; one that ran for longer than the longest pause failed anew. */
  void ran(long millis) {
    if (millis > MAX_PAUSE_MILLIS) {
      pauseMillis = FIRST_PAUSE_MILLIS;
    }
  }

  void refilled() {
    pauseMillis = FIRST_PAUSE_MILLIS;
  }
}
