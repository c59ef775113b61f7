package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.internal.dispatch.FinalActions.LastFailure;
import io.millrace.client.internal.dispatch.KeyQueues.KeyQueue;
import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.Counters;
import io.millrace.client.internal.group.GroupSession;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.Ticks;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Chooses the next record for a worker and applies the {@link FailurePolicy} to the result.
 *
 * <p>A record that waits for a retry or for its dead letter stays at the head of its key queue.
 * That keeps the key in order without occupying a worker.
 *
 * <p>Guarded by the session lock.
 */
final class TaskScheduler {

  private static final Logger LOG = LoggerFactory.getLogger(TaskScheduler.class);

  /** An exception from the application and its classification. */
  record Failure(Exception cause, FailureKind kind) {}

  private final FairQueue<KeyQueue<Task>> readyQueues = new FairQueue<>();
  private final KeyQueues<Task> queues = new KeyQueues<>(readyQueues, Task::partition);
  private final GroupSession session;
  private final ConsumerConfig config;
  private final Counters counters;
  private final CircuitState circuit;
  private final RetryPlanner planner;
  private final FinalActions finalActions;
  private final Runnable onReady;
  private final RateLimitedLog retryLog;
  private final RateLimitedLog circuitLog;
  private final RateLimitedLog stallLog;
  private String circuitReason = "";
  private long attempts;

  /**
   * @param onReady called when {@link #next} or {@link #nextDueNanos} may have a new result
   */
  TaskScheduler(GroupSession session, FinalActions finalActions, Runnable onReady) {
    this.session = session;
    this.config = session.config();
    this.counters = session.counters();
    this.finalActions = finalActions;
    this.onReady = onReady;
    this.circuit = new CircuitState(config.failurePolicy().circuitBreaker());
    this.planner = new RetryPlanner(config.failurePolicy(), Math::random, Ticks.now());
    this.retryLog = new RateLimitedLog(LOG, config.group(), session.lock()::defer);
    this.circuitLog = new RateLimitedLog(LOG, config.group(), session.lock()::defer);
    this.stallLog = new RateLimitedLog(LOG, config.group(), session.lock()::defer);
  }

  void add(PendingRecord record) {
    queues.add(OrderingKey.of(config.ordering(), record.record()), new Task(record));
  }

  /** Removes and returns the partition's queued records. */
  List<PendingRecord> withdraw(AssignedPartition partition) {
    List<Task> removed = queues.remove(task -> task.partition() == partition);
    onReady.run();
    return removed.stream().map(task -> task.pending).toList();
  }

  /** Starts an attempt at the next runnable task and returns that task, or returns null. */
  Task next() {
    long now = Ticks.now();
    KeyQueue<Task> queue = queues.take(now);
    if (queue == null) {
      return null;
    }
    Task task = queue.first();
    task.circuitPhase = circuit.begin(now);
    if (task.circuitPhase < 0) {
      queues.putBack(queue);
      return null;
    }
    task.queue = queue;
    task.attempt = ++attempts;
    task.othersSucceed = task.partition().hasSuccessAfter(task.attemptsAtFirstFailure);
    task.startedNanos = now;
    readyQueues.workerStarted(task.partition());
    if (task.failures > 0) {
      counters.retriedInPlace++;
    }
    return task;
  }

  /** Returns whether a task is runnable or waits for a retry. */
  boolean hasQueuedTasks() {
    return queues.hasReady() || queues.nextDueNanos() != Ticks.NEVER;
  }

  /** Returns when a backoff ends and {@link #next} should be called again, in {@link Ticks}. */
  long nextDueNanos() {
    return queues.hasReady() ? circuit.retryNanos() : queues.nextDueNanos();
  }

  /** Ends a successful attempt. The caller acknowledges the record. */
  void succeeded(Task task) {
    readyQueues.workerFinished(task.partition(), Ticks.now() - task.startedNanos);
    counters.handled++;
    task.partition().attemptSucceeded(task.attempt);
    circuit.succeeded(task.circuitPhase);
    planner.succeeded();
    queues.done(task.queue);
  }

  /** Runs the application's classifier. Called without the lock. */
  Failure classify(Exception cause) {
    return new Failure(cause, planner.classify(cause));
  }

  /** Ends a failed attempt. */
  void failed(Task task, Failure failure) {
    readyQueues.workerFinished(task.partition(), Ticks.now() - task.startedNanos);
    recordFailure(task, failure);
    if (task.pending.isStale() || session.isStopped()) {
      leaveToNextOwner(task, failure);
      return;
    }
    boolean givesUpEarly = blocksOtherKeys(task, failure);
    if (givesUpEarly) {
      stallLog.warn(
          "giving up on %s after %d attempts, because the %d records of its key keep other keys from being fetched. If one key can have an outage of its own, throw RetryableFailureException or set maxAttempts"
              .formatted(task, task.failures, task.queue.size()),
          null);
    }
    OptionalLong delay =
        config.ackMode() == AckMode.AT_MOST_ONCE || givesUpEarly
            ? OptionalLong.empty()
            : planner.nextDelay(failure.kind(), task.failures, Ticks.now());
    if (delay.isEmpty()) {
      var last =
          new LastFailure(failure.cause(), failure.kind(), task.failures, task.firstFailureMillis);
      finalActions.apply(task.pending, last, () -> dequeueFailed(task));
    } else if (task.partition().isActive()) {
      retryInPlace(task, failure, delay.getAsLong());
    } else {
      leaveToNextOwner(task, failure); // A rebalance must not wait for a backoff.
    }
  }

  /**
   * Returns whether a record should give up its remaining attempts. The default attempts outlast an
   * outage, but meanwhile the later records of the key use up the partition's credit:
   *
   * <pre>
   * a1 fails          waits for a retry
   * b1, c1 succeed    so this is no outage
   * a2, a3, ...       wait behind a1, until b2 and c2 cannot be fetched
   * a1 fails again    dead-lettered, and the partition continues
   * </pre>
   *
   * <p>If a2 fails too, key a may need something that is down, so a2 gets all of its attempts.
   */
  private boolean blocksOtherKeys(Task task, Failure failure) {
    return failure.kind() == FailureKind.UNKNOWN
        && task.failures >= config.failurePolicy().maxBlockingAttempts()
        && task.othersSucceed
        && !task.followsFailure
        && task.partition().isStalledBy(task.queue.size());
  }

  private void recordFailure(Task task, Failure failure) {
    if (failure.kind() != FailureKind.POSTPONED) {
      counters.failed++;
      task.failures++;
      if (task.firstFailureMillis == 0) {
        task.firstFailureMillis = System.currentTimeMillis();
        task.attemptsAtFirstFailure = attempts;
      }
    }
    if (failure.kind() == FailureKind.PERMANENT
        || failure.kind() == FailureKind.POSTPONED
        || task.othersSucceed) {
      circuit.ignored(task.circuitPhase);
      return;
    }
    circuit.failed(task.circuitPhase, Ticks.now());
    if (circuit.openCount() > counters.circuitOpened) {
      counters.circuitOpened++;
      long millis = config.failurePolicy().circuitBreaker().openDuration().toMillis();
      circuitReason =
          "the circuit breaker is open and retries every %d ms; last failure: %s"
              .formatted(millis, FailureHeaders.reasonOf(failure.cause()));
      circuitLog.warn(circuitReason, null);
    }
  }

  private void retryInPlace(Task task, Failure failure, long delayNanos) {
    String consequence = "retrying in " + TimeUnit.NANOSECONDS.toMillis(delayNanos) + " ms";
    if (task.partition().isFull() && !queues.hasReady()) {
      consequence +=
          ". The waiting records keep the rest of the partition from being fetched; throw PermanentFailureException if a retry cannot help";
    }
    log(task, failure, consequence);
    queues.retryAt(task.queue, Ticks.now() + delayNanos);
    onReady.run();
  }

  private void leaveToNextOwner(Task task, Failure failure) {
    log(task, failure, "leaving it to the partition's next owner");
    dequeue(task);
    session.abandon(task.pending);
  }

  private void dequeueFailed(Task task) {
    dequeue(task);
    if (task.queue.size() > 0) {
      task.queue.first().followsFailure = true;
    }
  }

  private void dequeue(Task task) {
    queues.done(task.queue);
    onReady.run();
  }

  private void log(Task task, Failure failure, String consequence) {
    if (failure.kind() != FailureKind.POSTPONED) {
      retryLog.warn(
          "failed to process " + task + " (attempt " + task.failures + "); " + consequence,
          failure.cause());
    }
  }

  /** Describes the circuit breaker unless it is closed. */
  Optional<Stall> stall() {
    return circuit.state() == CircuitState.State.CLOSED
        ? Optional.empty()
        : Optional.of(new Stall(circuit.failingSinceNanos(), circuitReason));
  }
}
