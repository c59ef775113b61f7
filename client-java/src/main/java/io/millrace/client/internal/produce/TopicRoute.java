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
      ProducerRecord record,
      CompletableFuture<RecordMetadata> future,
      long memoryBytes,
      long sinceNanos) {}

  private final String topic;
  private final BooleanSupplier finished;
  private final Consumer<PartitionQueue> onActive;
  private final ArrayDeque<Waiting> waiting = new ArrayDeque<>();
  private volatile boolean retired;
  private volatile Resolved resolved;

  /**
   * While records are appended, and after that has failed: their lanes have begun to count, and a
   * second lane of a partition would use the same sequence numbers for other records.
   */
  private Resolved resolving;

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

  enum Waits {
    YES,
    /** The topic became known meanwhile: append there. */
    KNOWN,
    RETIRED
  }

  /** Any thread. The memory is reserved already. */
  synchronized Waits enqueue(Waiting record) {
    // Asked under the lock: a route that the sweep did not see was made before it began.
    if (retired || finished.getAsBoolean()) {
      return Waits.RETIRED;
    }
    if (resolved != null) {
      return Waits.KNOWN;
    }
    waiting.addLast(record);
    return Waits.YES;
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
    if (resolving == null || !resolving.view().id().equals(view.id())) {
      PartitionQueue[] queues = new PartitionQueue[view.partitions()];
      for (int p = 0; p < queues.length; p++) {
        queues[p] = new PartitionQueue(topic, view.id(), p, batchBytes, config, budget, onActive);
      }
      resolving = new Resolved(view, queues);
    }
    while (!waiting.isEmpty()) {
      append.accept(resolving, waiting.pollFirst());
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
    int withLeader = 0;
    for (int p = 0; p < count; p++) {
      if (p != from && now.leader(p) != TopicView.NO_LEADER) {
        withLeader++;
      }
    }
    ThreadLocalRandom random = ThreadLocalRandom.current();
    if (withLeader == 0) {
      boolean stay = from >= 0 && (count == 1 || now.leader(from) != TopicView.NO_LEADER);
      sticky = stay ? from : random.nextInt(count);
    } else {
      int choice = random.nextInt(withLeader);
      for (int p = 0; p < count; p++) {
        if (p != from && now.leader(p) != TopicView.NO_LEADER && choice-- == 0) {
          sticky = p;
          break;
        }
      }
    }
    return sticky;
  }
}
