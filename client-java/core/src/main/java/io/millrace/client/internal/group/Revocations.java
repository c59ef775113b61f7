package io.millrace.client.internal.group;

import io.millrace.client.consumer.RebalanceListener;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.common.TopicPartition;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Calls {@link RebalanceListener#onRevoked} for the partitions that a member is releasing.
 *
 * <pre>
 * revoked --&gt; the running records finish --&gt; notice --&gt; the manual acks arrive --&gt; final commit
 * </pre>
 *
 * <p>The notice waits for the running records, because a record that joined the application's
 * buffer after the flush would never be acknowledged. It runs on the thread that takes records,
 * which in a poll loop is the one that owns that buffer.
 *
 * <p>Methods require the session lock, unless they state otherwise.
 */
public final class Revocations {

  /** The first records wait for the callback thread only if the listener has something to do. */
  final boolean hearsAssignments;

  private final GroupSession session;
  private final RebalanceListener listener;
  private final RateLimitedLog log;

  /** A release waits for the next poll only if the listener has something to do. */
  private final boolean listens;

  /** The partitions whose notice has not begun. */
  private final List<AssignedPartition> waiting = new ArrayList<>();

  /** The listener's other events that are queued. A notice must not overtake them. */
  private int queuedEvents;

  private boolean acksEndWithNotice;
  private @Nullable Thread noticeThread;

  Revocations(GroupSession session) {
    this.session = session;
    this.listener = session.config.rebalanceListener();
    this.listens = overrides("onRevoked", TopicPartition.class);
    this.hearsAssignments = overrides("onAssigned", TopicPartition.class, long.class);
    this.log = session.newLog();
  }

  private boolean overrides(String method, Class<?>... parameters) {
    try {
      return !listener.getClass().getMethod(method, parameters).isDefault();
    } catch (NoSuchMethodException e) {
      throw new IllegalStateException(e);
    }
  }

  /** Leaves a record to the next owner if it has no ack after the notice, instead of waiting. */
  public void endAcksWithNotice() {
    acksEndWithNotice = true;
  }

  void add(AssignedPartition partition) {
    if (listens || acksEndWithNotice) {
      partition.awaitsNotice = true;
      waiting.add(partition);
    }
  }

  /** Wakes the thread that gives notices, because one may have become due. */
  void check() {
    waiting.removeIf(partition -> !partition.isClaimed());
    if (!waiting.isEmpty()) {
      session.fetcher().wakeup();
      session.changed.signalAll();
    }
  }

  /**
   * Runs another event of the listener on the callback thread, then {@code after} under the lock.
   */
  void queue(Runnable event, Runnable after) {
    queuedEvents++;
    var callbacks = session.context.callbacks();
    callbacks.execute(event);
    callbacks.execute(
        () ->
            session.lock.run(
                () -> {
                  queuedEvents--;
                  after.run();
                  check();
                }));
  }

  public boolean isInNotice() {
    return noticeThread == Thread.currentThread();
  }

  /** Gives the notices that are due. Called without the lock. */
  void giveNotices() {
    for (var next = session.lock.get(this::begin);
        next != null;
        next = session.lock.get(this::begin)) {
      giveNotice(next);
    }
  }

  /** Gives all notices, unless that takes too long. Called without the lock. */
  public void giveAllNotices(Deadline deadline) {
    do {
      giveNotices();
    } while (session.lock.get(
        () ->
            session.await(
                    () -> waiting.stream().noneMatch(AssignedPartition::isClaimed) || due() != null,
                    deadline.remainingMillis())
                && due() != null));
  }

  private @Nullable AssignedPartition due() {
    return waiting.isEmpty() || queuedEvents > 0 || noticeThread != null
        ? null
        : waiting.stream().filter(AssignedPartition::onlyAwaitsAcks).findFirst().orElse(null);
  }

  private @Nullable AssignedPartition begin() {
    AssignedPartition partition = due();
    if (partition != null) {
      waiting.remove(partition);
      noticeThread = Thread.currentThread();
    }
    return partition;
  }

  private void giveNotice(AssignedPartition partition) {
    boolean flushed = false;
    try {
      listener.onRevoked(partition.name);
      flushed = true;
    } catch (RuntimeException e) {
      session.lock.run(() -> log.warn("onRevoked has failed for " + partition, e));
    } finally {
      boolean acksMayFollow = flushed && !acksEndWithNotice;
      session.lock.run(() -> end(partition, acksMayFollow));
    }
  }

  private void end(AssignedPartition partition, boolean acksMayFollow) {
    noticeThread = null;
    partition.awaitsNotice = false;
    if (!acksMayFollow) {
      List.copyOf(partition.awaitingAck.values()).stream()
          .filter(record -> record.processed)
          .forEach(PendingRecord::settle);
    }
    session.commits.flush();
    session.changed.signalAll();
  }
}
