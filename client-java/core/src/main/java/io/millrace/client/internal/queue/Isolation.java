package io.millrace.client.internal.queue;

import static java.util.Objects.requireNonNull;

import io.millrace.client.internal.queue.Settler.Item;
import io.millrace.client.internal.util.Ticks;
import io.millrace.protocol.message.SettleAction;
import io.millrace.protocol.message.Settlement;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BiConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Runs a consumer's suspects, which are records that may be crashing their consumers. A suspect
 * runs alone, so that the leader knows whose attempt to count if the lease expires again.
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

  private enum Stage {
    DRAINING,
    ANNOUNCING,
    READY,
    RUNNING
  }

  /** The run of one suspect. The jobs identify the client. */
  private record Run(Delivery suspect, RunningJobs jobs) {
    boolean hasExpired() {
      return Ticks.now() >= suspect.expiresNanos;
    }
  }

  private static final long POSTPONE_MILLIS = 1_000;
  private static final long FIRST_DRAIN_NANOS = TimeUnit.SECONDS.toNanos(5);

  /**
   * A crash ends all consumers of a process, so it makes suspects in all of its queues. They must
   * take turns even across clients, or the guilty one would bring down an innocent one that another
   * client has isolated.
   */
  private static final AtomicReference<Run> IN_THIS_PROCESS = new AtomicReference<>();

  private final RunningJobs jobs;
  private final BiConsumer<Delivery, Settlement> settle;

  /** Null unless this consumer holds a suspect. */
  private @Nullable Run run;

  private Stage stage = Stage.DRAINING;

  /** How long an isolation may wait for the running jobs. */
  private long drainNanos = FIRST_DRAIN_NANOS;

  /** Suspects are left to other processes until this time. */
  private long noIsolationUntilNanos;

  Isolation(RunningJobs jobs, BiConsumer<Delivery, Settlement> settle) {
    this.jobs = jobs;
    this.settle = settle;
  }

  boolean isActive() {
    return run != null;
  }

  boolean holds(Delivery delivery) {
    return run != null && run.suspect == delivery;
  }

  /** Returns whether any consumer of this client has a suspect, so that no other job may start. */
  boolean pausesClient() {
    Run current = IN_THIS_PROCESS.get();
    return current != null && current.jobs == jobs && !current.hasExpired();
  }

  /** Begins to isolate a suspect, or gives it back and returns false. */
  boolean tryBegin(Delivery suspect) {
    Run current = IN_THIS_PROCESS.get();
    Run next = new Run(suspect, jobs);
    boolean free =
        Ticks.now() >= noIsolationUntilNanos && (current == null || current.hasExpired());
    if (free && IN_THIS_PROCESS.compareAndSet(current, next)) {
      run = next;
      stage = Stage.DRAINING;
    } else {
      settle.accept(suspect, Settler.releaseAfter(POSTPONE_MILLIS));
    }
    return isActive();
  }

  /** Returns the suspect if the application has not seen it yet. */
  List<Delivery> untaken() {
    return run == null || stage == Stage.RUNNING || run.suspect.settled
        ? List.of()
        : List.of(run.suspect);
  }

  /**
   * Takes the next step for a thread that asks for records. Returns the suspect once it may run.
   */
  @Nullable Delivery advance(long leaseNanos) {
    if (run == null || run.suspect.settled) {
      return null;
    }
    if (stage == Stage.DRAINING && jobs.isEmpty()) {
      drainNanos = FIRST_DRAIN_NANOS;
      stage = Stage.ANNOUNCING;
      settle.accept(run.suspect, Settler.isolation(TimeUnit.NANOSECONDS.toMillis(leaseNanos)));
    } else if (stage == Stage.READY) {
      stage = Stage.RUNNING;
      return run.suspect;
    }
    return null;
  }

  /** Handles the outcome of a settlement of the suspect. */
  void onSettled(Item item, boolean succeeded) {
    if (!Settler.keepsLease(item.action())) {
      end();
    } else if (item.action().getAction() == SettleAction.SETTLE_ISOLATE) {
      if (succeeded) {
        stage = Stage.READY;
      } else {
        settle.accept(item.delivery(), Settler.RELEASE);
      }
    }
  }

  /**
   * Gives up a drain that takes too long. Otherwise, one job of an hour would keep all other
   * workers idle. The next try may take twice as long, so that a client with only long jobs
   * succeeds too.
   */
  void check(long now) {
    Delivery suspect = requireNonNull(run).suspect;
    if (suspect.hasExpired(now)) {
      end();
    } else if (stage == Stage.DRAINING && now - suspect.sinceNanos > drainNanos) {
      noIsolationUntilNanos = now + drainNanos;
      drainNanos *= 2;
      settle.accept(suspect, Settler.RELEASE);
    }
  }

  private void end() {
    IN_THIS_PROCESS.compareAndSet(run, null);
    run = null;
  }
}
