package io.millrace.client.internal.produce;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.protocol.batch.BatchValidator;
import io.millrace.protocol.message.TransactionRef;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import org.jspecify.annotations.Nullable;

/**
 * Maps a topic to its partition queues. Until the topic's metadata arrives, records wait here in
 * order. They also wait while the route is suspended because the topic may have grown or was
 * deleted.
 */
final class TopicRoute {

  /** A batch must hold at least a header and a few records. */
  private static final int MIN_BATCH_BYTES = 256;

  /**
   *
   *
   * <pre>
   * UNRESOLVED --- the brokers lack the topic ---&gt; MISSING
   *     |                                             |
   *     +------------&gt; OPEN &lt;--- it is created -------+
   *                    |  ^
   *     it has changed v  | its queues are confirmed or replaced
   *                  SUSPENDED --- it was deleted ---&gt; UNRESOLVED
   * </pre>
   */
  enum State {
    /** Records wait for the topic's metadata. */
    UNRESOLVED,
    /** Records wait for the topic to be created. */
    MISSING,
    /** Records go straight to the partition queues. */
    OPEN,
    /** New records wait, while the queues finish the batches whose outcome is unknown. */
    SUSPENDED,
    /** Follows any state. The route has been removed, and takes no records. */
    RETIRED
  }

  /** The topic's metadata at the time it was resolved, and a queue for each partition. */
  record Resolved(TopicView view, PartitionQueue[] queues) {}

  record Waiting(
      ProducerRecord<byte[], byte[]> record,
      CompletableFuture<RecordMetadata> future,
      long memoryBytes,
      long sinceNanos) {}

  final String topic;
  private final @Nullable TransactionRef transaction;
  private final Sender sender;

  @GuardedBy("this")
  private final ArrayDeque<Waiting> waiting = new ArrayDeque<>();

  private volatile boolean retired;
  private volatile @Nullable Resolved resolved;
  private volatile long suspendedNanos;

  private PartitionQueue[] queues = {};
  private boolean queuesRequireKeys;
  private int queuesMaxRecordBytes;

  private volatile int sticky = -1;

  @GuardedBy("this")
  private long waitingBytes;

  /** When the brokers were first found to lack the topic. Sender thread only. */
  long missingSinceNanos = Ticks.NEVER;

  /** Whether the current wait for the topic has been logged. Sender thread only. */
  boolean waitLogged;

  /** Creates a route whose records all belong to the sender's current transaction, if any. */
  TopicRoute(String topic, Sender sender) {
    this.topic = topic;
    this.transaction = sender.transaction();
    this.sender = sender;
  }

  /** Sender thread only. */
  State state() {
    if (retired) {
      return State.RETIRED;
    } else if (resolved != null) {
      return State.OPEN;
    } else if (queues.length > 0) {
      return State.SUSPENDED;
    }
    return missingSinceNanos == Ticks.NEVER ? State.UNRESOLVED : State.MISSING;
  }

  /** Returns true after the topic was deleted, the transaction ended or the producer closed. */
  boolean isRetired() {
    return retired;
  }

  /** Returns null until the topic's metadata has arrived, and while the route is suspended. */
  @Nullable Resolved resolved() {
    return resolved;
  }

  /**
   * Returns the partition queues, which are empty until the topic is resolved. Sender thread only.
   */
  PartitionQueue[] queues() {
    return queues;
  }

  /** Adds a record whose memory is reserved. Returns false if the route is resolved or retired. */
  synchronized boolean enqueue(Waiting record) {
    // Checked under the lock, so an exiting sender either sees the record or causes its rejection.
    if (retired || resolved != null || sender.isFinished()) {
      return false;
    }
    waiting.addLast(record);
    waitingBytes += record.memoryBytes();
    return true;
  }

  synchronized long waitingBytes() {
    return waitingBytes;
  }

  /** Makes new records wait, and has the sender resolve the route, unless they already do. */
  synchronized void suspend() {
    if (resolved != null) {
      resolved = null;
      suspendedNanos = Ticks.now();
      sender.register(this);
    }
  }

  /**
   * Returns whether the batched records must be checked and routed again, because the topic has
   * grown, its need for keys has changed, or its size limit has fallen. Sender thread only.
   */
  boolean isOutdatedBy(TopicView view) {
    return view.partitions() > queues.length
        || view.requiresKeys() != queuesRequireKeys
        || view.maxRecordBytes() < queuesMaxRecordBytes;
  }

  long suspendedNanos() {
    return suspendedNanos;
  }

  /**
   * Creates the partition queues, or replaces them if they are outdated. Waiting records are
   * appended before other threads can see the queues, which preserves their order.
   */
  synchronized void resolve(TopicView view) {
    if (isOutdatedBy(view)) {
      int[] sequences =
          Arrays.stream(queues).mapToInt(q -> q.state.firstUnstoredSequence()).toArray();
      unpackQueues();
      createQueues(view);
      if (transaction != null) {
        joinTransaction(sequences);
      }
    }
    Resolved resolving = new Resolved(view, queues);
    while (!waiting.isEmpty()) {
      sender.appender.appendWaiting(this, resolving, waiting.peekFirst());
      waitingBytes -= waiting.removeFirst().memoryBytes();
    }
    missingSinceNanos = Ticks.NEVER;
    waitLogged = false;
    resolved = resolving;
  }

  /**
   * A plain producer starts new queues at sequence 0 with a new producer id. A transaction cannot
   * change its id, so its queues continue the sequences of those that they replace. Otherwise the
   * leader could take a new batch for a duplicate of a stored one, and drop it.
   */
  @GuardedBy("this")
  private void joinTransaction(int[] sequences) {
    for (int p = 0; p < queues.length; p++) {
      queues[p].state.join(requireNonNull(transaction), p < sequences.length ? sequences[p] : 0);
    }
  }

  /**
   * Moves all batched records back to the front of the waiting ones, oldest first, and drops the
   * queues.
   */
  synchronized void unpackQueues() {
    List<Waiting> records = new ArrayList<>();
    for (PartitionQueue queue : queues) {
      List<ProducerBatch> batches = new ArrayList<>(queue.state.takeAll());
      batches.addAll(queue.retire());
      long sinceNanos = 0; // Never decreases, so that the stable sort keeps each queue's order.
      for (ProducerBatch batch : batches) {
        sinceNanos = Math.max(sinceNanos, batch.createdNanos);
        records.addAll(batch.unpack(sinceNanos));
      }
    }
    records.sort(Comparator.comparingLong(Waiting::sinceNanos));
    for (int i = records.size() - 1; i >= 0; i--) {
      waiting.addFirst(records.get(i));
      waitingBytes += records.get(i).memoryBytes();
    }
    queues = new PartitionQueue[0];
  }

  @GuardedBy("this")
  private void createQueues(TopicView view) {
    ProducerConfig config = sender.config;
    int batchBytes = config.batchBytes();
    if (view.maxRecordBytes() > 0) {
      long maxBytes = (long) view.maxRecordBytes() + BatchValidator.OVERHEAD_BYTES;
      batchBytes = (int) Math.max(MIN_BATCH_BYTES, Math.min(batchBytes, maxBytes));
    }
    queuesRequireKeys = view.requiresKeys();
    queuesMaxRecordBytes = view.maxRecordBytes();
    queues = new PartitionQueue[view.partitions()];
    for (int p = 0; p < queues.length; p++) {
      queues[p] =
          new PartitionQueue(
              topic,
              view.id(),
              p,
              queues.length,
              batchBytes,
              config,
              sender.budget,
              sender::register);
    }
  }

  /** Removes and returns the records that began waiting before the given time. */
  synchronized List<Waiting> waitingSinceBefore(long nanos) {
    List<Waiting> old = new ArrayList<>();
    while (!waiting.isEmpty() && waiting.peekFirst().sinceNanos() < nanos) {
      waitingBytes -= waiting.peekFirst().memoryBytes();
      old.add(waiting.pollFirst());
    }
    return old;
  }

  /** Returns when the oldest record began waiting, or {@link Ticks#NEVER}. */
  synchronized long oldestNanos() {
    Waiting oldest = waiting.peekFirst();
    return oldest == null ? Ticks.NEVER : oldest.sinceNanos();
  }

  synchronized boolean retireIfEmpty() {
    retired |= waiting.isEmpty();
    return retired;
  }

  /** Removes and returns the waiting records, and rejects new ones. */
  synchronized List<Waiting> retire() {
    retired = true;
    List<Waiting> left = new ArrayList<>(waiting);
    waiting.clear();
    waitingBytes = 0;
    return left;
  }

  /**
   * Returns the current partition for records without a key (KIP-480). A stalled one is left at
   * once, because its open batch would otherwise collect all records until it is full.
   */
  int sticky(TopicView now, PartitionQueue[] queues) {
    int current = sticky;
    if (current < 0 || current >= queues.length) {
      return nextSticky(current, now, queues);
    }
    return queues[current].stalled && !queues[bestFrom(current, now, queues)].stalled
        ? nextSticky(current, now, queues)
        : current;
  }

  /**
   * Switches to the next partition, preferably one that has a leader and is not stalled.
   *
   * @param from the partition that the caller used; only the first of several callers switches
   */
  synchronized int nextSticky(int from, TopicView now, PartitionQueue[] queues) {
    if (sticky == from) {
      int start = from >= 0 ? from + 1 : ThreadLocalRandom.current().nextInt(queues.length);
      sticky = bestFrom(start, now, queues);
    }
    return sticky;
  }

  /** Searches from {@code start} on. A stalled partition is better than one without a leader. */
  private static int bestFrom(int start, TopicView now, PartitionQueue[] queues) {
    int withLeader = -1;
    for (int i = 0; i < queues.length; i++) {
      int candidate = (start + i) % queues.length;
      if (now.leader(candidate) != TopicView.NO_LEADER) {
        if (!queues[candidate].stalled) {
          return candidate;
        }
        withLeader = withLeader < 0 ? candidate : withLeader;
      }
    }
    return withLeader >= 0 ? withLeader : start % queues.length;
  }
}
