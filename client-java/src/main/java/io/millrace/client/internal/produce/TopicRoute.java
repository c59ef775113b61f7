package io.millrace.client.internal.produce;

import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.protocol.batch.BatchValidator;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.BiConsumer;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * Where the records of one topic go. Until the topic is known they wait here, in order.
 *
 * <p>Threads: any; the waiting records are guarded by this object's lock, which is not taken any
 * more once the topic is known.
 */
final class TopicRoute {

  /** Never lowers a batch below what a header and a few records need. */
  private static final int MIN_BATCH_BYTES = 256;

  /** The topic as it was when it became known. */
  record Resolved(TopicView view, PartitionQueue[] queues) {

    /** Largest batch, header included, that a single record may make; 0 = not limited. */
    long maxRecordBatchBytes() {
      return view.maxRecordBytes() == 0
          ? 0
          : (long) view.maxRecordBytes() + BatchValidator.OVERHEAD_BYTES;
    }
  }

  record Waiting(
      ProducerRecord<byte[], byte[]> record,
      CompletableFuture<RecordMetadata> future,
      long memoryBytes,
      long sinceNanos) {}

  private final String topic;
  private final BooleanSupplier finished;
  private final Consumer<PartitionQueue> onActive;
  private final ArrayDeque<Waiting> waiting = new ArrayDeque<>();
  private volatile boolean retired;
  private volatile Resolved resolved;

  private PartitionQueue[] queues = {};

  private volatile int sticky = -1;

  /**
   * @param finished true once the sender makes its last sweep over all routes
   * @param onActive takes lanes that have something to send
   */
  TopicRoute(String topic, BooleanSupplier finished, Consumer<PartitionQueue> onActive) {
    this.topic = topic;
    this.finished = finished;
    this.onActive = onActive;
  }

  String topic() {
    return topic;
  }

  /** Its topic was deleted, or the producer closed; another route must be made. */
  boolean isRetired() {
    return retired;
  }

  /** Null while the topic is not known. */
  Resolved resolved() {
    return resolved;
  }

  /**
   * Returns the partition queues, which are empty until the topic is resolved. Sender thread only.
   */
  PartitionQueue[] queues() {
    return queues;
  }

  /** Any thread. The memory is reserved already. */
  synchronized boolean enqueue(Waiting record) {
    // Asked under the lock: a route that the sweep did not see was made before it began.
    if (retired || resolved != null || finished.getAsBoolean()) {
      return false;
    }
    waiting.addLast(record);
    return true;
  }

  /**
   * Sender: the topic is known. Waiting records are appended before any other sees the lanes.
   *
   * @param append puts one record into its lane
   */
  synchronized void resolve(
      TopicView view,
      ProducerConfig config,
      MemoryBudget budget,
      BiConsumer<Resolved, Waiting> append) {
    int batchBytes = config.batchBytes();
    if (view.maxRecordBytes() > 0) {
      long maxBytes = (long) view.maxRecordBytes() + BatchValidator.OVERHEAD_BYTES;
      batchBytes = (int) Math.max(MIN_BATCH_BYTES, Math.min(batchBytes, maxBytes));
    }
    queues = new PartitionQueue[view.partitions()];
    for (int p = 0; p < queues.length; p++) {
      queues[p] = new PartitionQueue(topic, view.id(), p, batchBytes, config, budget, onActive);
    }
    Resolved resolving = new Resolved(view, queues);
    while (!waiting.isEmpty()) {
      append.accept(resolving, waiting.peekFirst());
      waiting.removeFirst();
    }
    resolved = resolving;
  }

  /** Sender: records that wait since before that time, removed, in order. */
  synchronized List<Waiting> waitingSinceBefore(long nanos) {
    List<Waiting> old = new ArrayList<>();
    while (!waiting.isEmpty() && waiting.peekFirst().sinceNanos() < nanos) {
      old.add(waiting.pollFirst());
    }
    return old;
  }

  /** Sender: since when the oldest record waits, NEVER when none does. */
  synchronized long oldestNanos() {
    Waiting oldest = waiting.peekFirst();
    return oldest == null ? Ticks.NEVER : oldest.sinceNanos();
  }

  /** Sender: ends the route if nothing waits here; whoever comes next makes another. */
  synchronized boolean retireIfEmpty() {
    retired |= waiting.isEmpty();
    return retired;
  }

  /** Sender: takes what waits; the route is not used afterwards. */
  synchronized List<Waiting> retire() {
    retired = true;
    List<Waiting> left = new ArrayList<>(waiting);
    waiting.clear();
    return left;
  }

  /** The partition of records without a key, until the batch there is full. */
  int sticky(TopicView now) {
    int current = sticky;
    return current >= 0 ? current : nextSticky(current, now);
  }

  /**
   * Moves on to another partition, one with a leader if there is one.
   *
   * @param from the caller's last choice: of many callers only the first moves
   */
  synchronized int nextSticky(int from, TopicView now) {
    if (sticky != from) {
      return sticky;
    }
    int count = now.partitions();
    int[] others =
        IntStream.range(0, count)
            .filter(p -> p != from && now.leader(p) != TopicView.NO_LEADER)
            .toArray();
    if (others.length > 0) {
      sticky = others[ThreadLocalRandom.current().nextInt(others.length)];
    } else if (from < 0 || now.leader(from) == TopicView.NO_LEADER) {
      sticky = ThreadLocalRandom.current().nextInt(count);
    }
    return sticky;
  }
}
