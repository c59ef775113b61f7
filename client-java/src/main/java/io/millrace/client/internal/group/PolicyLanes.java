package io.millrace.client.internal.group;

import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.internal.group.KeyQueues.KeyQueue;
import io.millrace.client.internal.util.Ticks;
import java.util.List;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Lanes, and what the failure policy does to the records in them; the same for a handler and for
 * poll.
 *
 * <p>Owns: lanes, paused keys, the circuit breaker, the retry budget.
 *
 * <p>Threads: guarded by the consumer's lock; {@link #kindOf} is called without it.
 */
final class PolicyLanes {

  private static final Logger LOG = LoggerFactory.getLogger(PolicyLanes.class);

  /** A record of a key that goes on again looks so often for credit. */
  private static final long NO_CREDIT_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

  private final GroupSession core;
  private final KeyQueues<Task> lanes = new KeyQueues<>();
  private final PausedKeys paused = new PausedKeys(lanes);
  private final CircuitState circuit;
  private final RetryPlanner steps;
  private final FailureHandling failures;
  private final Runnable laneIsReady;

  /** Why the circuit breaker opened last. */
  private String lastFailure = "";

  /**
   * @param laneIsReady something may go on by now, or later by time; under the lock
   */
  PolicyLanes(GroupSession core, FailureCopies copies, Runnable laneIsReady) {
    this.core = core;
    this.laneIsReady = laneIsReady;
    this.circuit = new CircuitState(core.config.failurePolicy().circuitBreaker());
    this.steps =
        new RetryPlanner(
            core.config.failurePolicy(),
            () -> ThreadLocalRandom.current().nextDouble(),
            Ticks.now());
    this.failures = new FailureHandling(core, lanes, paused, copies, laneIsReady);
  }

  FailureKind kindOf(Throwable failure) {
    return steps.classify(failure);
  }

  void add(Task task) {
    Task before = lanes.last(task.lane);
    lanes.add(task.lane, task);
    // Behind a parked one of a key that goes on again: credit that waits here would be missing
    // there.
    if (lanes.isPaused(task.lane) || before != null && before.parked) {
      paused.park(task);
    }
  }

  /** Takes credit for records of keys that go on again, before all of it goes to new ones. */
  void regainCredit() {
    for (Task first : lanes.heads()) {
      if (first.counts() && !hasCredit(first)) {
        return;
      }
    }
  }

  /** A parked record needs its credit back. */
  private static boolean hasCredit(Task task) {
    if (task.parked && task.part.tryAcquire()) {
      task.parked = false;
    }
    return !task.parked;
  }

  /** What nobody handles yet. */
  List<Task> withdraw(Owned owned) {
    paused.forget(owned);
    List<Task> withdrawn = lanes.remove(task -> task.owned == owned);
    if (lanes.hasReady()) {
      laneIsReady.run();
    }
    return withdrawn;
  }

  /** The lane whose first record goes to the application now; null = none, see {@link #nextAt}. */
  KeyQueue<Task> next(long now) {
    KeyQueue<Task> lane = lanes.take(now);
    while (lane != null) {
      Task task = lane.first();
      if (mayHandle(lane, task, now)) {
        if (begin(task, now)) {
          return lane;
        }
        lanes.putBack(lane);
        return null;
      }
      lane = lanes.take(now);
    }
    return null;
  }

  /** When {@link #next} may have something without anything else happening before. */
  long nextAt() {
    return lanes.hasReady() ? circuit.retryNanos() : lanes.nextDueNanos();
  }

  /** False when the circuit breaker does not let it go to the application. */
  boolean begin(Task task, long now) {
    int phase = circuit.begin(now);
    if (phase < 0) {
      return false;
    }
    task.phase = phase;
    task.startedNanos = now;
    task.out = true;
    if (task.tries > 0) {
      core.counters.retriedInPlace.increment();
    }
    return true;
  }

  /** False when something else was done with the lane. */
  private boolean mayHandle(KeyQueue<Task> lane, Task task, long now) {
    if (!task.counts()) {
      lanes.done(lane);
      core.over(task);
      return false;
    }
    if (paused.isQuarantined(task.lane)) {
      failures.quarantine(lane, task);
      return false;
    }
    if (!hasCredit(task)) {
      lanes.retryAt(lane, now + NO_CREDIT_NANOS);
      return false;
    }
    return true;
  }

  /** It was handled. */
  void succeeded(KeyQueue<Task> laneOrNull, Task task) {
    task.out = false;
    circuit.succeeded(task.phase);
    steps.succeeded();
    if (laneOrNull != null) {
      lanes.done(laneOrNull);
    }
  }

  /** The application has it no more, and nobody can say how it went. */
  void undecided(KeyQueue<Task> laneOrNull, Task task) {
    task.out = false;
    circuit.ignored(task.phase);
    if (laneOrNull != null) {
      lanes.done(laneOrNull);
    }
  }

  /**
   * Handling the first record of this running lane failed, or it was not handled.
   *
   * @param goesOn false = nothing more is done with it
   */
  void failed(KeyQueue<Task> lane, Task task, Throwable failure, FailureKind kind, boolean goesOn) {
    task.out = false;
    if (kind != FailureKind.POSTPONED) {
      core.counters.failed.increment();
      task.tries++;
    }
    tellCircuit(task, failure, kind);
    if (!task.counts() || !goesOn) {
      lanes.done(lane);
      core.over(task);
      return;
    }
    failures.decide(
        lane, task, failure, kind, steps.nextStep(kind, task.tries, task.owned.stage, Ticks.now()));
  }

  private void tellCircuit(Task task, Throwable failure, FailureKind kind) {
    if (kind == FailureKind.PERMANENT || kind == FailureKind.POSTPONED) {
      circuit.ignored(task.phase);
      return;
    }
    boolean wasOpen = circuit.state() == CircuitState.State.OPEN;
    circuit.failed(task.phase, Ticks.now());
    if (!wasOpen && circuit.state() == CircuitState.State.OPEN) {
      lastFailure = FailureHeaders.reasonOf(failure);
      LOG.warn(
          "group {}: almost everything fails; the next record is tried in {} ms. Last failure: {}",
          core.config.group(),
          core.config.failurePolicy().circuitBreaker().openMillis(),
          lastFailure);
    }
  }

  /** What keeps records waiting, for people: of the whole member, partitions, and single keys. */
  MemberNotes notes() {
    MemberNotes notes = new MemberNotes();
    long now = Ticks.now();
    if (!failures.trouble().isEmpty()) {
      notes.ofMember(now - failures.troubleSinceNanos(), failures.trouble());
    }
    if (circuit.state() != CircuitState.State.CLOSED) {
      notes.ofMember(
          now - circuit.failingSinceNanos(),
          "almost everything fails, so a record is tried only every "
              + core.config.failurePolicy().circuitBreaker().openMillis()
              + " ms; last failure: "
              + lastFailure);
    }
    for (Owned owned : core.partitions.values()) {
      if (!owned.commitTrouble().isEmpty()) {
        notes.ofPartition(owned, now - owned.commit.sinceNanos, owned.commitTrouble());
      }
    }
    paused.addTo(notes);
    return notes;
  }

  KeyQueues<Task> lanes() {
    return lanes;
  }

  PausedKeys paused() {
    return paused;
  }

  FailureHandling failures() {
    return failures;
  }

  CircuitState circuit() {
    return circuit;
  }
}
