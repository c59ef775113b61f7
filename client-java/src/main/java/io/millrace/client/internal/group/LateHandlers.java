package io.millrace.client.internal.group;

import io.millrace.client.internal.util.Ticks;
import java.util.Collection;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Handlers that do not return: shown to people, and by option the end of this membership, so that
 * another consumer takes over.
 *
 * <p>Fencing: the thread is interrupted, all partitions are given up and the coordinator is told.
 * What such a handler still does is never committed. When all of them have returned the consumer
 * joins again.
 *
 * <p>Threads: a timer on an event loop; state is guarded by the consumer's lock.
 */
final class LateHandlers {

  private static final Logger LOG = LoggerFactory.getLogger(LateHandlers.class);

  /** A handler that takes longer is worth a word. */
  static final long NOTED_NANOS = TimeUnit.SECONDS.toNanos(1);

  private static final long SHORTEST_LOOK_MILLIS = 10;
  private static final long LONGEST_LOOK_MILLIS = 1_000;

  private final GroupSession core;
  private final Collection<Task> running;
  private final long timeoutMillis;
  private boolean fenced;

  LateHandlers(GroupSession core, Collection<Task> running) {
    this.core = core;
    this.running = running;
    this.timeoutMillis = core.config.times().handlerTimeoutMillis();
  }

  void start() {
    if (timeoutMillis > 0) {
      lookLater();
    }
  }

  private void lookLater() {
    long every = Math.min(LONGEST_LOOK_MILLIS, Math.max(SHORTEST_LOOK_MILLIS, timeoutMillis / 4));
    try {
      core.context
          .connections()
          .timer()
          .schedule(() -> core.locked(this::look), every, TimeUnit.MILLISECONDS);
    } catch (RejectedExecutionException e) {
      LOG.debug("the client is closed: handlers are not watched any more");
    }
  }

  private void look() {
    if (!core.isClosing()) {
      judge();
      lookLater();
    }
  }

  private void judge() {
    long now = Ticks.now();
    long limit = TimeUnit.MILLISECONDS.toNanos(timeoutMillis);
    boolean anyLate = false;
    for (Task task : running) {
      if (now - task.startedNanos < limit) {
        continue;
      }
      anyLate = true;
      if (!task.lateReported) {
        task.lateReported = true;
        LOG.warn("group {}: {}", core.config.group(), text(task, now));
      }
    }
    if (!core.config.times().fenceLateHandlers()) {
      return;
    }
    if (anyLate && !fenced) {
      fenced = true;
      running.stream()
          .filter(task -> now - task.startedNanos >= limit)
          .forEach(task -> task.worker.interrupt());
      core.giveUpAll();
      core.afterwards(() -> core.talk().leave());
    } else if (!anyLate && fenced) {
      fenced = false;
      LOG.info("group {}: the late handlers have returned; joining again", core.config.group());
      core.afterwards(() -> core.talk().heartbeats().reopen());
    }
  }

  /** Under the lock: out of the group until late handlers have returned. */
  boolean isFenced() {
    return fenced;
  }

  static String text(Task task, long nowNanos) {
    return "handling offset "
        + task.record.offset()
        + " of "
        + task.owned.partition
        + " since "
        + TimeUnit.NANOSECONDS.toMillis(nowNanos - task.startedNanos)
        + " ms";
  }

  static void addTo(MemberNotes notes, Collection<Task> running, long nowNanos) {
    for (Task task : running) {
      long since = nowNanos - task.startedNanos;
      if (since >= NOTED_NANOS) {
        notes.ofRecord(task, since, text(task, nowNanos));
      }
    }
  }
}
