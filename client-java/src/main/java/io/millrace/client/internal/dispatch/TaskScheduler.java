package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.FailurePolicy;
import io.millrace.client.consumer.FailurePolicy.Action;
import io.millrace.client.internal.dispatch.KeyQueues.KeyQueue;
import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.Counters;
import io.millrace.client.internal.group.GroupErrors;
import io.millrace.client.internal.group.GroupSession;
import io.millrace.client.internal.group.MemberNotes;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Ticks;
import io.millrace.common.MillraceException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Chooses the next record to process and applies the {@link FailurePolicy} to the result.
 *
 * <p>A record that moves to a retry or dead-letter topic is acknowledged only after its copy is.
 * Until then it stays at the head of its key queue, which keeps the copies of a key in order
 * without occupying a worker.
 *
 * <p>Guarded by the session lock.
 */
final class TaskScheduler {

  private static final Logger LOG = LoggerFactory.getLogger(TaskScheduler.class);

  /** How often a parked record of a resumed key tries to reacquire credit. */
  private static final long CREDIT_RETRY_NANOS = TimeUnit.MILLISECONDS.toNanos(5);

  private static final Backoff PUBLISH_BACKOFF = new Backoff(100, 5_000);

  /** An exception from the application and its classification. */
  record Failure(Exception cause, FailureKind kind) {}

  /** A record on its way to a retry or dead-letter topic. */
  private record Copy(Task task, String topic, FailureHeaders headers, boolean deadLetter) {}

  private record Stall(long sinceNanos, String reason) {}

  final FairQueue<KeyQueue<Task>> readyQueues = new FairQueue<>();
  final KeyQueues<Task> queues = new KeyQueues<>(readyQueues, Task::partition);
  final PausedKeys pausedKeys = new PausedKeys(queues);
  final CircuitState circuit;

  private final GroupSession session;
  private final ConsumerConfig config;
  private final Counters counters;
  private final RetryPlanner planner;
  private final FailurePublisher publisher;
  private final Runnable onReady;
  private final Map<Task, Stall> stalledCopies = new LinkedHashMap<>();

  // Separate limits, so that a flood of retries cannot hide a dead letter.
  private final RateLimitedLog retryLog;
  private final RateLimitedLog giveUpLog;
  private final RateLimitedLog stallLog;

  private String circuitReason = "";

  /**
   * @param onReady called when {@link #next} or {@link #nextDueNanos} may have a new result
   */
  TaskScheduler(GroupSession session, FailurePublisher publisher, Runnable onReady) {
    this.session = session;
    this.config = session.config();
    this.counters = session.counters();
    this.publisher = publisher;
    this.onReady = onReady;
    this.circuit = new CircuitState(config.failurePolicy().circuitBreaker());
    this.planner = new RetryPlanner(config.failurePolicy(), Math::random, Ticks.now());
    this.retryLog = new RateLimitedLog(LOG, session);
    this.giveUpLog = new RateLimitedLog(LOG, session);
    this.stallLog = new RateLimitedLog(LOG, session);
  }

  void add(Task task) {
    Task previous = queues.last(task.key);
    queues.add(task.key, task);
    // A record must not hold credit that a parked record ahead of it needs.
    if (queues.isPaused(task.key) || (previous != null && previous.pending.isParked())) {
      task.pending.park();
    }
  }

  /** Reacquires credit for resumed keys before new records can take all of it. */
  void unparkResumedKeys() {
    for (Task head : queues.heads()) {
      if (!head.pending.isStale() && !head.pending.unpark()) {
        return;
      }
    }
  }

  /** Removes and returns the partition's queued records. */
  List<PendingRecord> withdraw(AssignedPartition partition) {
    pausedKeys.resumeFailedKeysOf(partition);
    List<Task> removed = queues.remove(task -> task.partition() == partition);
    onReady.run();
    return removed.stream().map(task -> task.pending).toList();
  }

  /** Starts an attempt at the next runnable task and returns that task, or returns null. */
  Task next() {
    long now = Ticks.now();
    for (KeyQueue<Task> queue = queues.take(now); queue != null; queue = queues.take(now)) {
      Task task = queue.first();
      task.queue = queue;
      if (task.pending.isStale()) {
        abandon(task);
      } else if (pausedKeys.isQuarantined(task.key)) {
        String reason =
            "not processed: the key is quarantined because " + pausedKeys.reason(task.key);
        deadLetter(task, FailureKind.UNKNOWN, reason, null);
      } else if (!task.pending.unpark()) {
        queues.retryAt(queue, now + CREDIT_RETRY_NANOS);
      } else if (tryStart(task)) {
        return task;
      } else {
        queues.putBack(queue);
        break;
      }
    }
    return null;
  }

  /** Returns when a backoff ends and {@link #next} should be called again, in {@link Ticks}. */
  long nextDueNanos() {
    return queues.hasReady() ? circuit.retryNanos() : queues.nextDueNanos();
  }

  /** Starts an attempt unless the circuit breaker forbids it. */
  boolean tryStart(Task task) {
    task.startedNanos = Ticks.now();
    task.circuitPhase = circuit.begin(task.startedNanos);
    task.inFlight = task.circuitPhase >= 0;
    if (task.inFlight && task.failures > 0) {
      counters.retriedInPlace++;
    }
    return task.inFlight;
  }

  /** Ends a successful attempt. The caller acknowledges the record. */
  void succeeded(Task task) {
    counters.handled++;
    circuit.succeeded(task.circuitPhase);
    planner.succeeded();
    dequeue(task);
  }

  /** Ends an attempt whose result will never be known. */
  void cancelled(Task task) {
    circuit.ignored(task.circuitPhase);
    dequeue(task);
  }

  /** Runs the application's classifier. Called without the lock. */
  Failure classify(Exception cause) {
    return new Failure(cause, planner.classify(cause));
  }

  /** Ends a failed attempt. The task must be the head of a running queue. */
  void failed(Task task, Failure failure) {
    task.inFlight = false;
    recordFailure(task, failure);
    if (task.pending.isStale() || session.isStopped()) {
      leaveToNextOwner(task, failure);
      return;
    }
    if (config.ackMode() == AckMode.AT_MOST_ONCE) {
      // Keeping the record for later would deliver it twice.
      Action action = config.failurePolicy().finalAction();
      giveUp(task, failure, action == Action.DEAD_LETTER ? action : Action.DROP);
      return;
    }
    RetryPlanner.Step step =
        planner.nextStep(failure.kind(), task.failures, task.partition().retryStage(), Ticks.now());
    if (step instanceof RetryPlanner.Retry retry) {
      retryInPlace(task, failure, retry.delayNanos());
    } else if (step instanceof RetryPlanner.ToRetryTopic move) {
      moveToRetryTopic(task, failure, move);
    } else if (step instanceof RetryPlanner.GiveUp last) {
      giveUp(task, failure, last.action());
    }
  }

  private void recordFailure(Task task, Failure failure) {
    if (failure.kind() != FailureKind.POSTPONED) {
      counters.failed++;
      task.failures++;
      if (task.firstFailureMillis == 0) {
        task.firstFailureMillis = System.currentTimeMillis();
      }
    }
    if (failure.kind() == FailureKind.PERMANENT || failure.kind() == FailureKind.POSTPONED) {
      circuit.ignored(task.circuitPhase);
      return;
    }
    long openCount = circuit.openCount();
    circuit.failed(task.circuitPhase, Ticks.now());
    if (circuit.openCount() > openCount) {
      long millis = config.failurePolicy().circuitBreaker().openDuration().toMillis();
      circuitReason =
          "the circuit breaker is open and retries every %d ms; last failure: %s"
              .formatted(millis, FailureHeaders.reasonOf(failure.cause()));
      stallLog.warn(circuitReason, null);
    }
  }

  private void retryInPlace(Task task, Failure failure, long delayNanos) {
    if (!task.partition().isActive()) {
      leaveToNextOwner(task, failure); // A rebalance must not wait for a backoff.
      return;
    }
    logRetry(task, failure, "retrying in " + TimeUnit.NANOSECONDS.toMillis(delayNanos) + " ms");
    queues.retryAt(task.queue, Ticks.now() + delayNanos);
    if (queues.isPaused(task.key)) {
      task.pending.park(); // The key was paused during the attempt.
    }
    onReady.run();
  }

  private void leaveToNextOwner(Task task, Failure failure) {
    logRetry(task, failure, "leaving it to the partition's next owner");
    abandon(task);
  }

  private void moveToRetryTopic(Task task, Failure failure, RetryPlanner.ToRetryTopic move) {
    String topic =
        ConsumerConfig.retryTopic(task.partition().originTopic(), config.group(), move.stage());
    logRetry(task, failure, "moving it to " + topic);
    String reason = FailureHeaders.reasonOf(failure.cause());
    FailureHeaders headers =
        headers(task, failure.kind(), reason, failure.cause())
            .withRetry(move.stage(), System.currentTimeMillis() + move.delayMillis());
    publish(new Copy(task, topic, headers, false), 0);
  }

  private void giveUp(Task task, Failure failure, Action action) {
    if (action == Action.PAUSE_KEY && !task.partition().isActive()) {
      leaveToNextOwner(task, failure);
      return;
    }
    String reason = FailureHeaders.reasonOf(failure.cause());
    switch (action) {
      case DEAD_LETTER -> deadLetter(task, failure.kind(), reason, failure.cause());
      case QUARANTINE_KEY -> {
        giveUpLog.warn(describe(task, "quarantining its key"), null);
        pausedKeys.quarantine(task, reason);
        deadLetter(task, failure.kind(), reason, failure.cause());
      }
      case PAUSE_KEY -> {
        giveUpLog.warn(describe(task, "pausing its key"), failure.cause());
        pausedKeys.pause(task, reason);
        queues.retryAt(task.queue, Ticks.NEVER);
        session.heartbeatNow();
      }
      case DROP -> drop(task, failure.cause());
    }
  }

  private void deadLetter(Task task, FailureKind kind, String reason, Exception cause) {
    String topic = ConsumerConfig.deadLetterTopic(task.partition().originTopic(), config.group());
    giveUpLog.warn("moving " + task + " to dead-letter topic " + topic + ": " + reason, cause);
    publish(new Copy(task, topic, headers(task, kind, reason, cause), true), 0);
  }

  /** Describes this failure, keeping the origin and history of a record from a retry topic. */
  private FailureHeaders headers(Task task, FailureKind kind, String reason, Exception cause) {
    ConsumerRecord<?, ?> record = task.record();
    FailureHeaders previous = FailureHeaders.of(record);
    long now = System.currentTimeMillis();
    long firstFailure = task.firstFailureMillis == 0 ? now : task.firstFailureMillis;
    return new FailureHeaders(
        previous == null ? record.topic() : previous.originTopic(),
        previous == null ? record.partition() : previous.originPartition(),
        previous == null ? record.offset() : previous.originOffset(),
        previous == null ? record.timestampMillis() : previous.originTimestampMillis(),
        config.group(),
        task.partition().retryStage(),
        task.failures + (previous == null ? 0 : previous.attempts()),
        kind,
        reason,
        cause == null ? null : FailureHeaders.stackOf(cause),
        previous == null ? firstFailure : previous.firstFailureMillis(),
        now,
        0);
  }

  private void publish(Copy copy, int retries) {
    session
        .lock()
        .defer(
            () ->
                publisher.send(
                    copy.topic(),
                    copy.task().pending,
                    copy.headers(),
                    error -> session.lock().run(() -> onPublished(copy, retries, error))));
  }

  private void onPublished(Copy copy, int retries, Throwable error) {
    Task task = copy.task();
    Stall stall = stalledCopies.remove(task);
    if (error == null) {
      if (copy.deadLetter()) {
        counters.deadLetters++;
      } else {
        counters.toRetryTopics++;
      }
      acknowledge(task);
    } else if (config.ackMode() != AckMode.AT_MOST_ONCE && !task.partition().isActive()) {
      abandon(task);
    } else if (session.isStopped()) {
      drop(task, error);
    } else {
      String reason = task + " cannot be copied to " + copy.topic() + ": " + error.getMessage();
      if (error instanceof MillraceException e && !GroupErrors.isFatal(e)) {
        stalledCopies.put(
            task, new Stall(stall == null ? Ticks.now() : stall.sinceNanos(), reason));
        stallLog.warn(reason + "; retrying", null);
        session.schedule(() -> publish(copy, retries + 1), PUBLISH_BACKOFF.nanos(retries));
      } else {
        session.fail(new IllegalStateException(reason, error));
      }
    }
    onReady.run();
  }

  private void drop(Task task, Throwable cause) {
    giveUpLog.warn(describe(task, "dropping it"), cause);
    counters.dropped++;
    acknowledge(task);
  }

  private void acknowledge(Task task) {
    dequeue(task);
    session.acknowledge(task.pending);
  }

  private void abandon(Task task) {
    dequeue(task);
    session.abandon(task.pending);
  }

  private void dequeue(Task task) {
    task.inFlight = false;
    if (task.queue != null) {
      queues.done(task.queue);
      task.queue = null;
    }
  }

  private void logRetry(Task task, Failure failure, String consequence) {
    if (failure.kind() != FailureKind.POSTPONED) {
      retryLog.warn(describe(task, consequence), failure.cause());
    }
  }

  private static String describe(Task task, String consequence) {
    return "failed to process " + task + " (attempt " + task.failures + "); " + consequence;
  }

  void addNotes(MemberNotes notes) {
    stalls().forEach(stall -> notes.add(stall.sinceNanos(), stall.reason()));
    pausedKeys.addNotes(notes);
  }

  void addHealth(List<String> lines) {
    stalls().forEach(stall -> lines.add(stall.reason()));
    pausedKeys.addHealth(lines);
  }

  private List<Stall> stalls() {
    List<Stall> stalls = new ArrayList<>();
    stalledCopies.values().stream().findFirst().ifPresent(stalls::add);
    if (circuit.state() != CircuitState.State.CLOSED) {
      stalls.add(new Stall(circuit.failingSinceNanos(), circuitReason));
    }
    return stalls;
  }
}
