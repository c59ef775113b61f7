package io.millrace.queue.engine;

import io.millrace.protocol.message.QueueInfo;
import io.millrace.queue.index.DedupWindow;
import io.millrace.queue.state.QueueState;
import io.millrace.queue.state.Queues;
import java.util.function.LongUnaryOperator;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the {@link DedupWindow}s of a follower up to date, so that it need not read finished
 * records when it becomes the leader. It works in small steps on the queue thread, outside the path
 * of replication. Thread-safe.
 */
final class DedupFollower {

  private static final Logger LOG = LoggerFactory.getLogger(DedupFollower.class);

  private static final long NEVER_RAN = -1;

  /** Schedules a step. */
  final Runnable wake;

  private final QueueService service;
  private final PartitionQueues owner;

  /** The end of the log at the last step that left nothing to do. */
  private volatile long caughtUpTo = NEVER_RAN;

  DedupFollower(QueueService service, PartitionQueues owner) {
    this.service = service;
    this.owner = owner;
    wake = owner.thread.coalesce(this::step);
  }

  /** Returns whether more than two steps remain. One is normal for a busy partition. */
  boolean isBehind() {
    return remainingRecords() > 2L * QueueEngine.STEP_RECORDS;
  }

  private long remainingRecords() {
    return owner.log.stableEnd() - caughtUpTo;
  }

  /** Lets a busy partition continue before the next tick of the {@link QueueService}. */
  void recordsArrived() {
    if (caughtUpTo != NEVER_RAN && remainingRecords() > QueueEngine.STEP_RECORDS) {
      wake.run();
    }
  }

  private void step() {
    long end = owner.log.stableEnd();
    boolean more = false;
    for (QueueInfo queue :
        Queues.ofTopic(service.metadata.state(), owner.partition.id().topicId())) {
      try {
        more |= DedupWindow.isUsedBy(queue) && addIds(queue, end);
      } catch (RuntimeException e) {
        // Halting would let one record stop all brokers.
        LOG.warn(
            "Failed to read the message ids of queue {} on {}; will retry: {}",
            queue.getName(),
            owner.partition.id(),
            e.toString());
      }
    }
    if (more) {
      wake.run();
    } else {
      caughtUpTo = end;
      owner.releaseCacheIfIdle();
    }
  }

  /** Returns whether records below {@code end} remain. */
  private boolean addIds(QueueInfo queue, long end) {
    QueueState state = owner.stateToFollow(queue.getId());
    if (state == null) {
      return false;
    }
    var ids = owner.openDedupWindow(queue, state);
    if (!ids.follow()) {
      return false;
    }
    ids.add(
        owner.log.scan(
            queue.getSettings(),
            ids.end(),
            end,
            QueueEngine.STEP_RECORDS,
            LongUnaryOperator.identity()),
        service.clock.now());
    ids.forgetBelow(state.dedupStart(), QueueEngine.STEP_RECORDS);
    return ids.end() < end;
  }
}
