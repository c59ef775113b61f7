package io.millrace.client.internal.dispatch;

import static java.util.Objects.requireNonNull;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.internal.dispatch.FinalActions.LastFailure;
import io.millrace.client.internal.dispatch.KeyQueues.KeyQueue;
import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.Counters;
import io.millrace.client.internal.group.GroupSession;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.handle.Failure;
import io.millrace.client.internal.handle.Slowdown;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.Ticks;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Chooses the next records for a worker and applies the {@link FailurePolicy} to the result.
 *
 * <p>A record that waits for a retry or for its dead letter stays at the head of its key queue.
 * That keeps the key in order without occupying a worker. A record that waits for a retry is
 * {@linkplain PendingRecord#park parked}, and so are the records behind it until its key has caught
 * up. Otherwise, they would take all credit while the backlog drains.
 *
 * <p>Guarded by the session lock.
 */
final class TaskScheduler {

  private static final Logger LOG = LoggerFactory.getLogger(TaskScheduler.class);

  /**
   * During a slowdown, new records go first, and retries are at least this far apart. A long outage
   * thus uses up the attempts of a backlog only slowly.
   */
  private static final long SLOW_RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(20);

  final Slowdown slowdown = new Slowdown();

  private final FairQueue<KeyQueue<Task>> readyQueues = new FairQueue<>();
  private final KeyQueues<Task> queues = new KeyQueues<>(readyQueues, Task::partition);
  private final GroupSession session;
  private final ConsumerConfig config;
  private final Counters counters;
  private final RetryPlanner planner;
  private final FinalActions finalActions;
  private final Runnable onReady;
  private final RateLimitedLog retryLog;

  private long nextSequence;
  private long nextSlowRetryNanos;

  /**
   * @param onReady called when {@link #next} or {@link #nextDueNanos} may have a new result
   */
  TaskScheduler(GroupSession session, FinalActions finalActions, Runnable onReady) {
    this.session = session;
    this.config = session.config();
    this.counters = session.counters();
    this.finalActions = finalActions;
    this.onReady = onReady;
    this.planner = new RetryPlanner(config.failurePolicy(), Math::random);
    this.retryLog = new RateLimitedLog(LOG, config.group(), session.lock()::defer);
  }

  Task add(PendingRecord record, long now) {
    var task = new Task(record, nextSequence++, now);
    OrderingKey key = OrderingKey.of(config.ordering(), record.record());
    Task previous = queues.last(key);
    task.queue = queues.add(key, task);
    if (previous != null && previous.pending.isParked()) {
      record.park();
    }
    return task;
  }

  /** Returns whether a record must wait for one that was added earlier. */
  boolean hasKeyOf(PendingRecord record) {
    return !queues.isEmpty()
        && queues.last(OrderingKey.of(config.ordering(), record.record())) != null;
  }

  boolean hasTasksOf(AssignedPartition partition) {
    return queues.contains(task -> task.partition() == partition);
  }

  /** Adds a record that is already being attempted. No other record with its key may be here. */
  Task addStarted(PendingRecord record) {
    Task task = add(record, Ticks.now());
    queues.start(task.queue());
    return task;
  }

  /** Removes and returns the partition's queued records. */
  List<PendingRecord> withdraw(AssignedPartition partition) {
    List<Task> removed = queues.remove(task -> task.partition() == partition);
    onReady.run();
    return removed.stream().map(task -> task.pending).toList();
  }

  /**
   * Starts and returns up to {@code size} tasks, once so many are runnable or one has waited for
   * {@code waitNanos}. The caller must {@link #end} a batch that is not empty.
   */
  List<Task> next(int size, long waitNanos) {
    long now = Ticks.now();
    if (!slowdown.isActive()) {
      queues.resumeDue(now, Integer.MAX_VALUE);
    } else if (!queues.hasReady() && now >= retryDueNanos()) {
      queues.resumeDue(now, 1);
      nextSlowRetryNanos = now + SLOW_RETRY_NANOS;
    }
    if (now < batchDueNanos(size, waitNanos)) {
      return List.of();
    }
    List<Task> batch = takeBatch(slowdown.allowance(size, now));
    batch.sort(Comparator.comparingLong(task -> task.sequence));
    batch.forEach(task -> task.batch = batch);
    slowdown.started(now);
    readyQueues.workerStarted(batch.get(0).partition());
    return batch;
  }

  /** A retry runs alone, so that a bad record fails only one batch. */
  private List<Task> takeBatch(int size) {
    List<Task> batch = new ArrayList<>();
    while (batch.size() < size && queues.hasReady()) {
      KeyQueue<Task> queue = queues.take();
      if (!requireNonNull(queue).first().isRetry) {
        queue.runFirst(size - batch.size(), batch);
      } else if (batch.isEmpty()) {
        counters.retriedInPlace++;
        batch.add(queue.first());
        break;
      } else {
        queues.putBack(queue);
        break;
      }
    }
    return batch;
  }

  /** Returns whether a task is runnable or waits for a retry. */
  boolean hasQueuedTasks() {
    return queues.hasReady() || hasWaitingRetries();
  }

  boolean hasWaitingRetries() {
    return queues.nextDueNanos() != Ticks.NEVER;
  }

  /** Returns when {@link #next} should be called again, in {@link Ticks}. */
  long nextDueNanos(int size, long waitNanos) {
    long batchDue = batchDueNanos(size, waitNanos);
    return slowdown.isActive() && queues.hasReady()
        ? batchDue
        : Math.min(batchDue, retryDueNanos());
  }

  private long retryDueNanos() {
    return Math.max(queues.nextDueNanos(), slowdown.isActive() ? nextSlowRetryNanos : 0);
  }

  private long batchDueNanos(int size, long waitNanos) {
    if (!queues.hasReady()) {
      return Ticks.NEVER;
    }
    if (slowdown.isActive() || waitNanos == 0) {
      return slowdown.nextStartNanos();
    }
    int runnable = 0;
    long oldestNanos = Ticks.NEVER;
    for (KeyQueue<Task> queue : readyQueues.peek(size)) {
      runnable += queue.items().size();
      oldestNanos = Math.min(oldestNanos, queue.first().arrivedNanos);
    }
    return runnable >= size ? 0 : oldestNanos + waitNanos;
  }

  /** Lets the next records of these tasks' keys run. The caller acknowledges the records. */
  void succeeded(List<Task> tasks) {
    slowdown.succeeded(tasks.size());
    for (Task task : tasks) {
      task.batch = null;
      queues.done(task.queue());
    }
  }

  /**
   * Retries a task that has failed alone, or gives it up.
   *
   * @param awaitDeadLetter whether the key's next record waits until the dead letter is written
   */
  void failed(Task task, Failure failure, boolean awaitDeadLetter) {
    List<Task> stopped = stopRunning(task.queue());
    if (failure.kind() != FailureKind.POSTPONED) {
      counters.failed++;
      if (task.failures++ == 0) {
        task.firstFailureMillis = System.currentTimeMillis();
      }
    }
    OptionalLong delay =
        config.ackMode() == AckMode.AT_MOST_ONCE
            ? OptionalLong.empty()
            : planner.nextDelay(failure.kind(), task.failures);
    slowdown.failed(!task.isRetry, delay.isPresent(), failure.reason(), Ticks.now());
    task.isRetry = true;
    if (task.pending.isStale() || session.isStopped()) {
      leaveToNextOwner(task, failure);
    } else if (delay.isEmpty()) {
      giveUp(task, failure, awaitDeadLetter);
    } else if (task.partition().isActive()) {
      retryInPlace(task, failure, delay.getAsLong());
    } else {
      leaveToNextOwner(task, failure); // A rebalance must not wait for a backoff.
    }
    withdrawRevoked(stopped);
  }

  /** Frees a batch's worker. The tasks that have had no outcome run again later. */
  void end(List<Task> batch, long elapsedNanos) {
    readyQueues.workerFinished(batch.get(0).partition(), elapsedNanos);
    List<Task> stopped = new ArrayList<>();
    for (Task task : batch) {
      if (task.isIn(batch)) {
        stopped.addAll(stopRunning(task.queue()));
        queues.putBack(task.queue());
      }
    }
    withdrawRevoked(stopped);
  }

  /** Takes the tasks of one key out of their batch, and returns them. */
  private static List<Task> stopRunning(KeyQueue<Task> queue) {
    List<Task> tasks = queue.runOnlyHead();
    tasks.forEach(task -> task.batch = null);
    return tasks;
  }

  /** Leaves tasks to the next owner if their partition was revoked while they were in a batch. */
  private void withdrawRevoked(List<Task> stopped) {
    if (!stopped.isEmpty() && config.ackMode() != AckMode.AT_MOST_ONCE) {
      stopped.stream()
          .map(Task::partition)
          .distinct()
          .filter(partition -> !partition.isActive())
          .forEach(partition -> withdraw(partition).forEach(session::abandon));
    }
  }

  private void giveUp(Task task, Failure failure, boolean awaitDeadLetter) {
    var last =
        new LastFailure(failure.cause(), failure.kind(), task.failures, task.firstFailureMillis);
    if (awaitDeadLetter) {
      finalActions.apply(task.pending, last, () -> dequeue(task));
    } else {
      dequeue(task);
      finalActions.apply(task.pending, last, () -> {});
    }
  }

  private void retryInPlace(Task task, Failure failure, long delayNanos) {
    log(task, failure, "retrying in " + TimeUnit.NANOSECONDS.toMillis(delayNanos) + " ms");
    queues.retryAt(task.queue(), Ticks.now() + delayNanos);
    task.queue().items().forEach(waiting -> waiting.pending.park());
    onReady.run();
  }

  private void leaveToNextOwner(Task task, Failure failure) {
    log(task, failure, "leaving it to the partition's next owner");
    dequeue(task);
    session.abandon(task.pending);
  }

  private void dequeue(Task task) {
    queues.done(task.queue());
    onReady.run();
  }

  private void log(Task task, Failure failure, String consequence) {
    if (failure.kind() != FailureKind.POSTPONED) {
      retryLog.warn(
          "failed to process " + task + " (attempt " + task.failures + "); " + consequence,
          failure.cause());
    }
  }
}
