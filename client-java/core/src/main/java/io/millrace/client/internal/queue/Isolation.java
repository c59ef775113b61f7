package io.millrace.client.internal.queue;

import io.millrace.client.internal.util.Ticks;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * The run of one suspect, which is a record that may be crashing its consumers. The consumer runs
 * it alone, so that the leader knows whose attempt to count if the lease expires again.
 *
 * <pre>
 * DRAINING     The client's consumers start nothing more, and the running jobs finish.
 * ANNOUNCING   It tells the leader that the record is now isolated.
 * READY        The leader has confirmed that, so a crash counts against the record.
 * RUNNING      The application has the record.
 * </pre>
 *
 * <p>The isolation lasts until the leader has confirmed the record's settlement. If it ended
 * sooner, the next job could crash the process before the ack arrives, and the crash would count
 * against a good record.
 *
 * <p>Guarded by the session's lock.
 */
final class Isolation {

  enum Stage {
    DRAINING,
    ANNOUNCING,
    READY,
    RUNNING
  }

  /**
   * A crash ends all consumers of a process, so it makes suspects in all of its queues. They must
   * take turns even across clients, or the guilty one would bring down an innocent one that another
   * client has isolated.
   */
  private static final AtomicReference<Isolation> IN_THIS_PROCESS = new AtomicReference<>();

  final Delivery suspect;
  Stage stage = Stage.DRAINING;

  /** Identifies the client. */
  private final RunningJobs jobs;

  private Isolation(Delivery suspect, RunningJobs jobs) {
    this.jobs = jobs;
    this.suspect = suspect;
  }

  /** Begins an isolation, or returns null if this process has one whose lease has not expired. */
  static @Nullable Isolation tryBegin(Delivery suspect, RunningJobs jobs) {
    Isolation current = IN_THIS_PROCESS.get();
    Isolation next = new Isolation(suspect, jobs);
    boolean free = current == null || current.hasExpired();
    return free && IN_THIS_PROCESS.compareAndSet(current, next) ? next : null;
  }

  /** Returns whether the client with these jobs must not start another. Thread-safe. */
  static boolean pauses(RunningJobs jobs) {
    Isolation current = IN_THIS_PROCESS.get();
    return current != null && current.jobs == jobs && !current.hasExpired();
  }

  private boolean hasExpired() {
    return Ticks.now() >= suspect.expiresNanos;
  }

  void end() {
    IN_THIS_PROCESS.compareAndSet(this, null);
  }
}
