package io.millrace.client.internal.produce;

import static java.util.Objects.requireNonNull;

import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.metadata.MetadataCache;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.network.BrokerAddress;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.MillraceException;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * Visits the non-empty partition queues in turn. It sends the batches that are due, expires old
 * ones, and redirects those stuck at a former leader. Runs on the sender thread.
 *
 * <p>A broker's cost is mostly per batch, so batches grow with its load, as in Nagle's algorithm
 * (RFC 896): a partial batch waits for the response to the broker's previous request. Then all the
 * broker's batches leave together, as soon as the oldest has lingered long enough, and as far as
 * its {@link SendWindow} allows. The partition that has not sent for the longest time goes first.
 *
 * <p>The wait for the broker is limited, so that a slow partition does not stop the broker's
 * others. The wait for the partition's own previous batch is not limited. Otherwise an overload
 * would feed itself:
 *
 * <pre>
 * the broker falls behind, and acks take 250 ms
 * each partition sends a tiny batch every 50 ms, and so has five in flight
 * the broker replicates five entries where one would do, and falls further behind
 * </pre>
 */
final class BatchScheduler {

  /** An attempt without a response for this long triggers a metadata refresh. */
  static final long STALL_NANOS = TimeUnit.MILLISECONDS.toNanos(500);

  /** Interval between checks of the delivery timeout. */
  private static final long EXPIRY_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

  /** The longest that a partial batch waits for a busy broker, unless the linger is longer. */
  static final long MAX_BUSY_WAIT_NANOS = TimeUnit.MILLISECONDS.toNanos(50);

  private final ClientContext context;
  private final ProducerConfig config;
  private final MetadataCache metadata;
  private final BatchOutcomes outcomes;
  private final ProduceRequests requests;
  private final ProducerIdSource producerId;
  private final long deliveryTimeoutNanos;

  private final List<PartitionQueue> active = new ArrayList<>();
  private final Map<Integer, Long> throttledUntil = new HashMap<>();
  private long nextExpiryNanos;
  private long lingerEndedNanos = -1;

  private boolean needsMetadata;

  BatchScheduler(
      ClientContext context,
      ProducerConfig config,
      BatchOutcomes outcomes,
      ProduceRequests requests,
      ProducerIdSource producerId) {
    this.context = context;
    this.config = config;
    this.metadata = context.metadata();
    this.outcomes = outcomes;
    this.requests = requests;
    this.producerId = producerId;
    this.deliveryTimeoutNanos = config.deliveryTimeout().toNanos();
  }

  void add(PartitionQueue queue) {
    active.add(queue);
  }

  List<PartitionQueue> active() {
    return active;
  }

  /** Returns the creation time of the oldest incomplete batch, or {@link Ticks#NEVER}. */
  long oldestNanos() {
    long oldest = Ticks.NEVER;
    for (PartitionQueue queue : active) {
      oldest = Math.min(oldest, oldestNanos(queue));
    }
    return oldest;
  }

  private static long oldestNanos(PartitionQueue queue) {
    return Math.min(queue.state.oldestNanos(), queue.oldestNanos());
  }

  /** Returns true if the last pass found a partition with an unknown or suspected leader. */
  boolean needsMetadata() {
    return needsMetadata;
  }

  /** Fails the batches that have never been sent. */
  void failUnsent(MillraceException error) {
    for (PartitionQueue queue : active) {
      queue.pollCreatedBefore(Ticks.NEVER).forEach(batch -> outcomes.fail(batch, error));
    }
  }

  void removeIdle() {
    active.removeIf(queue -> queue.state.idle() && queue.unregisterIfIdle());
  }

  /**
   * Ends the linger of the batches created up to this time, because the buffer is full. Unlike in a
   * flush, they still wait for their broker's window. An overloaded broker also fills the buffer,
   * and a small batch from every partition would slow it further.
   */
  void endLinger(long nanos) {
    lingerEndedNanos = Math.max(lingerEndedNanos, nanos);
  }

  void throttle(int broker, int millis) {
    if (millis > 0) {
      throttledUntil.put(broker, Ticks.now() + TimeUnit.MILLISECONDS.toNanos(millis));
    }
  }

  private boolean isThrottled(int broker, long now) {
    return !throttledUntil.isEmpty() && throttledUntil.getOrDefault(broker, 0L) > now;
  }

  /** Returns the leader's broker id, or {@link TopicView#NO_LEADER}. */
  int leader(PartitionQueue queue) {
    TopicView topic = metadata.view().topic(queue.topic);
    return topic == null || !topic.id().equals(queue.topicId)
        ? TopicView.NO_LEADER
        : topic.leader(queue.partition);
  }

  /**
   * Sends every batch that is ready.
   *
   * @param flushNanos batches created up to this time do not linger
   * @return the time of the next pass
   */
  long runOnce(long now, long flushNanos) {
    needsMetadata = false;
    if (active.isEmpty()) {
      return Ticks.NEVER;
    }
    expire(now);
    long next = redirectStalled(now);
    active.sort(Comparator.comparingLong(queue -> queue.lastSentNanos));
    Set<Integer> dueBrokers = dueBrokers(now);
    boolean more = true;
    while (more) {
      more = false;
      for (PartitionQueue queue : active) {
        int leader = leader(queue);
        boolean due =
            queue.state.idle()
                && (dueBrokers.contains(leader) || dueNanos(queue) <= now)
                && requests.window(leader).nextSendNanos(now) <= now;
        more |= sendOne(queue, now, due ? now : flushNanos);
      }
      requests.sendAll(now);
    }
    for (int i = 0; i < active.size(); i++) {
      next = Math.min(next, nextTime(active.get(i), now));
      next = Math.min(next, updateStalled(active.get(i), now));
    }
    return next;
  }

  /** Marks a queue whose oldest batch is overdue. Returns when that may happen next. */
  private long updateStalled(PartitionQueue queue, long now) {
    long oldest = oldestNanos(queue);
    long overdue =
        oldest == Ticks.NEVER ? oldest : oldest + config.linger().toNanos() + STALL_NANOS;
    queue.stalled = now >= overdue;
    return queue.stalled ? Ticks.NEVER : overdue;
  }

  /** Returns the brokers whose partial batches should be sent now. */
  private Set<Integer> dueBrokers(long now) {
    Set<Integer> brokers = new HashSet<>();
    for (PartitionQueue queue : active) {
      // A partition that cannot send must not end the linger of the others.
      if (queue.state.maySend(now) && dueNanos(queue) <= now) {
        brokers.add(leader(queue));
      }
    }
    return brokers;
  }

  /** Returns when the queue's first batch stops waiting for records, or {@link Ticks#NEVER}. */
  private long dueNanos(PartitionQueue queue) {
    long created = queue.oldestNanos();
    if (created == Ticks.NEVER || !queue.state.idle()) {
      return Ticks.NEVER;
    }
    boolean busy = requests.awaitsResponse(leader(queue));
    long lingerNanos = created <= lingerEndedNanos ? 0 : config.linger().toNanos();
    return created + Math.max(lingerNanos, busy ? MAX_BUSY_WAIT_NANOS : 0);
  }

  private void expire(long now) {
    if (now < nextExpiryNanos) {
      return;
    }
    nextExpiryNanos = now + EXPIRY_INTERVAL_NANOS;
    long createdBefore = now - deliveryTimeoutNanos;
    for (int i = 0; i < active.size(); i++) {
      PartitionQueue queue = active.get(i);
      if (queue.state.oldestWaitingNanos() < createdBefore) {
        queue.state.waitingSinceBefore(createdBefore).forEach(outcomes::expired);
      }
      if (queue.oldestNanos() < createdBefore) {
        queue.pollCreatedBefore(createdBefore).forEach(outcomes::expired);
      }
    }
  }

  /** A paused or isolated leader never returns NOT_LEADER; only metadata reveals its successor. */
  private long redirectStalled(long now) {
    long next = Ticks.NEVER;
    for (int i = 0; i < active.size(); i++) {
      PartitionQueue queue = active.get(i);
      long oldest = queue.state.oldestAttemptNanos();
      if (oldest == Ticks.NEVER) {
        continue;
      }
      if (now - oldest < STALL_NANOS) {
        next = Math.min(next, oldest + STALL_NANOS);
        continue;
      }
      needsMetadata = true;

      int leader = leader(queue);
      if (metadata.view().broker(leader) != null) {
        // The newer batches move too. Nothing is sent again until all attempts have ended.
        queue.state.inFlightElsewhere(leader).forEach(batch -> outcomes.leaderMoved(batch, leader));
      }
    }
    return next;
  }

  /** Adds the queue's next batch to a request. Returns false if no batch is ready. */
  private boolean sendOne(PartitionQueue queue, long now, long flushNanos) {
    SequenceState state = queue.state;
    if (hasGrown(queue) && !state.hasUnknownOutcome()) {
      state.blocked("the topic has grown, and earlier batches must be resolved before rerouting");
      return false;
    }
    int leader = leader(queue);
    BrokerAddress address = metadata.view().broker(leader);
    if (address == null) {
      state.blocked("no leader is known for " + queue);
      return false;
    }
    if (!context.connections().isWritable(address) || isThrottled(leader, now)) {
      return false;
    }
    state.updateLeader(leader);
    ProducerBatch batch =
        state.next(now, flushNanos, config.maxInFlightPerPartition(), producerId.get());
    if (batch == null) {
      if (producerId.get() == SequenceState.NO_PRODUCER_ID && !producerId.failure().isEmpty()) {
        state.blocked(producerId.failure());
      }
      return false;
    }
    requests.add(leader, address, batch, now);
    queue.lastSentNanos = now;
    return true;
  }

  private boolean hasGrown(PartitionQueue queue) {
    TopicView topic = metadata.view().topic(queue.topic);
    return topic != null && topic.partitions() > queue.partitionCount;
  }

  private long nextTime(PartitionQueue queue, long now) {
    SequenceState state = queue.state;
    long oldest = Math.min(state.oldestWaitingNanos(), queue.oldestNanos());
    long next =
        oldest == Ticks.NEVER
            ? Ticks.NEVER
            : Math.max(oldest + deliveryTimeoutNanos + 1, nextExpiryNanos);
    if (state.notBeforeNanos() > now) {
      next = Math.min(next, state.notBeforeNanos());
    }
    int leader = leader(queue);
    if (metadata.view().broker(leader) == null || state.suspectsLeader()) {
      needsMetadata = true;
    }
    long due = Math.max(dueNanos(queue), requests.window(leader).nextSendNanos(now));
    if (due > now) {
      next = Math.min(next, due);
    }
    return isThrottled(leader, now)
        ? Math.min(next, requireNonNull(throttledUntil.get(leader)))
        : next;
  }
}
