package io.millrace.client.internal.group;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.FailurePolicy.Action;
import io.millrace.client.internal.group.KeyQueues.KeyQueue;
import io.millrace.client.internal.group.RetryPlanner.GiveUp;
import io.millrace.client.internal.group.RetryPlanner.Retry;
import io.millrace.client.internal.group.RetryPlanner.Step;
import io.millrace.client.internal.group.RetryPlanner.ToRetryTopic;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Ticks;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Does what the failure policy says. CommittedOnlyWithReceipt: a record that moves to a retry or
 * dead-letter topic is processed only when its copy has a receipt; until then it stays the first of
 * its lane, so that copies of a key keep their order.
 *
 * <p>Threads: guarded by the consumer's lock; copies are sent outside of it, without a worker.
 *
 * <p>Errors: a copy that fails is sent again with a back-off for as long as it takes; {@link
 * #trouble} says why. A copy whose outcome was unknown may be there twice.
 */
final class FailureHandling {

  private static final Logger LOG = LoggerFactory.getLogger(FailureHandling.class);

  private static final Backoff BACKOFF = new Backoff(100, 5_000);

  private final GroupSession core;
  private final KeyQueues<Task> lanes;
  private final PausedKeys paused;
  private final FailureCopies copies;
  private final Runnable laneIsReady;
  private int copiesFailing;
  private long troubleSinceNanos;
  private String trouble = "";

  FailureHandling(
      GroupSession core,
      KeyQueues<Task> lanes,
      PausedKeys paused,
      FailureCopies copies,
      Runnable laneIsReady) {
    this.core = core;
    this.lanes = lanes;
    this.paused = paused;
    this.copies = copies;
    this.laneIsReady = laneIsReady;
  }

  /** The failed record is the first of its running lane. */
  void decide(KeyQueue<Task> lane, Task task, Throwable failure, FailureKind kind, Step step) {
    if (task.firstFailureMillis == 0 && kind != FailureKind.POSTPONED) {
      task.firstFailureMillis = System.currentTimeMillis();
    }
    if (core.config.ackMode() == AckMode.AT_MOST_ONCE) {
      last(lane, task, failure, kind, withoutRetry());
    } else if (task.owned.state == Owned.State.RELEASING && waitsHere(step)) {
      // The next owner tries it again; giving the partition back waits for no back-off.
      lanes.done(lane);
      core.givenBack(task);
    } else if (step instanceof Retry again) {
      lanes.retryAt(lane, Ticks.now() + again.delayNanos());
      if (lanes.isPaused(task.lane)) {
        // Its key was paused while it was handled.
        paused.park(task);
      }
      laneIsReady.run();
    } else if (step instanceof ToRetryTopic to) {
      FailureHeaders headers =
          headers(task, failure, kind, to.stage(), System.currentTimeMillis() + to.delayMillis());
      String topic =
          ConsumerConfig.retryTopic(task.owned.baseTopic, core.config.group(), to.stage());
      copy(new Copy(lane, task, topic, headers, false));
    } else if (step instanceof GiveUp last) {
      last(lane, task, failure, kind, last.action());
    }
  }

  private static boolean waitsHere(Step step) {
    return step instanceof Retry
        || step instanceof GiveUp last && last.action() == Action.PAUSE_KEY;
  }

  /** Nothing that was stored as processed is kept: that would be a second delivery. */
  private Action withoutRetry() {
    Action last = core.config.failurePolicy().last();
    return last == Action.DEAD_LETTER ? last : Action.DROP;
  }

  private void last(
      KeyQueue<Task> lane, Task task, Throwable failure, FailureKind kind, Action last) {
    String reason = FailureHeaders.reasonOf(failure);
    switch (last) {
      case DEAD_LETTER -> deadLetter(lane, task, headers(task, failure, kind, task.owned.stage, 0));
      case QUARANTINE_KEY -> {
        LOG.warn("group {}: {} puts its key in quarantine: {}", group(), place(task), reason);
        paused.quarantine(task, reason);
        deadLetter(lane, task, headers(task, failure, kind, task.owned.stage, 0));
      }
      case PAUSE_KEY -> {
        LOG.warn("group {}: {} pauses its key: {}", group(), place(task), reason);
        paused.pause(task, reason);
        lanes.retryAt(lane, Ticks.NEVER);
        core.afterwards(() -> core.talk().heartbeats().now());
      }
      case DROP -> {
        LOG.warn(
            "group {}: {} is given up: {}", group(), place(task), FailureHeaders.stackOf(failure));
        core.counters.dropped.increment();
        lanes.done(lane);
        core.completed(task);
      }
    }
  }

  /** A record behind a failed one of its key: it goes where that went, unhandled. */
  void quarantine(KeyQueue<Task> lane, Task task) {
    FailureHeaders before = FailureHeaders.of(task.record);
    long now = System.currentTimeMillis();
    deadLetter(
        lane,
        task,
        new FailureHeaders(
            before == null ? task.record.topic() : before.originTopic(),
            before == null ? task.record.partition() : before.originPartition(),
            before == null ? task.record.offset() : before.originOffset(),
            before == null ? task.record.timestampMillis() : before.originTimestampMillis(),
            group(),
            task.owned.stage,
            before == null ? 0 : before.attempts(),
            FailureKind.UNKNOWN,
            "not handled: its key is in quarantine since " + paused.reason(task.lane),
            null,
            before == null ? now : before.firstFailureMillis(),
            now,
            0));
  }

  private FailureHeaders headers(
      Task task, Throwable failure, FailureKind kind, int stage, long dueMillis) {
    FailureHeaders before = FailureHeaders.of(task.record);
    return new FailureHeaders(
        before == null ? task.record.topic() : before.originTopic(),
        before == null ? task.record.partition() : before.originPartition(),
        before == null ? task.record.offset() : before.originOffset(),
        before == null ? task.record.timestampMillis() : before.originTimestampMillis(),
        group(),
        stage,
        task.tries + (before == null ? 0 : before.attempts()),
        kind,
        FailureHeaders.reasonOf(failure),
        FailureHeaders.stackOf(failure),
        before == null ? task.firstFailureMillis : before.firstFailureMillis(),
        System.currentTimeMillis(),
        dueMillis);
  }

  private void deadLetter(KeyQueue<Task> lane, Task task, FailureHeaders headers) {
    String topic = ConsumerConfig.deadLetterTopic(task.owned.baseTopic, group());
    copy(new Copy(lane, task, topic, headers, true));
  }

  /** A copy on its way; its lane waits for it, no worker does. */
  private final class Copy {
    private final KeyQueue<Task> lane;
    private final Task task;
    private final String topic;
    private final FailureHeaders headers;
    private final boolean deadLetter;
    private int attempts;

    Copy(KeyQueue<Task> lane, Task task, String topic, FailureHeaders headers, boolean deadLetter) {
      this.lane = lane;
      this.task = task;
      this.topic = topic;
      this.headers = headers;
      this.deadLetter = deadLetter;
    }

    void send() {
      copies
          .send(topic, task.owned.baseTopic, task.record, headers)
          .whenComplete((receipt, failure) -> core.locked(() -> ended(failure)));
    }

    private void ended(Throwable failure) {
      if (failure == null) {
        copiesFailing -= attempts > 0 ? 1 : 0;
        (deadLetter ? core.counters.deadLetters : core.counters.toRetryTopics).increment();
        lanes.done(lane);
        core.completed(task);
        laneIsReady.run();
        return;
      }
      boolean closed = copies.isClosed();
      boolean comesAgain =
          task.owned.redelivers() && (closed || task.owned.state != Owned.State.ACTIVE);
      if (comesAgain || closed) {
        copiesFailing -= attempts > 0 ? 1 : 0;
        lanes.done(lane);
        if (comesAgain) {
          // Whoever has the partition next handles it.
          core.givenBack(task);
        } else {
          LOG.warn("group {}: {} is given up, and has no copy", group(), place(task));
          core.counters.dropped.increment();
          core.completed(task);
        }
        laneIsReady.run();
        return;
      }
      if (attempts == 0) {
        inTrouble();
      }
      trouble = place(task) + " cannot be copied to " + topic + ": " + failure.getMessage();
      if (attempts == 0) {
        LOG.warn("group {}: {}; trying again until it is there", group(), trouble);
      }
      try {
        core.context
            .connections()
            .timer()
            .schedule(this::send, BACKOFF.nanos(attempts++), TimeUnit.NANOSECONDS);
      } catch (RejectedExecutionException e) {
        LOG.debug("the client is closed: no further copies");
      }
    }
  }

  private void copy(Copy copy) {
    core.afterwards(copy::send);
  }

  /** A thread of the consumer has ended by a fault. */
  void broken(Throwable fault) {
    inTrouble();
    trouble = "stopped by a fault in the client: " + fault;
  }

  private void inTrouble() {
    if (copiesFailing == 0) {
      troubleSinceNanos = Ticks.now();
    }
    copiesFailing++;
  }

  /** Says nothing while there is no {@link #trouble}. */
  long troubleSinceNanos() {
    return troubleSinceNanos;
  }

  /** Empty = all copies go through. */
  String trouble() {
    return copiesFailing > 0 ? trouble : "";
  }

  private String group() {
    return core.config.group();
  }

  private static String place(Task task) {
    return "offset " + task.record.offset() + " of " + task.owned.partition;
  }
}
