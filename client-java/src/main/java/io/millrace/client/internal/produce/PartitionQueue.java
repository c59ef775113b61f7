package io.millrace.client.internal.produce;

import com.google.protobuf.ByteString;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.protocol.batch.BatchWriter;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;

/**
 * The batches for one partition, from the first record to the receipt, and the producer's sequence
 * there. The rules of sending are in {@link SequenceState}.
 *
 * <p>Owns: the queue of batches that were never sent; the last may take more records.
 *
 * <p>Threads: the queue is guarded by this object's lock, held for an append or a look; {@link
 * #state} belongs to the sender thread.
 */
final class PartitionQueue {

  enum AppendResult {
    /** Into a batch that was there. */
    DONE,
    /** Into a new batch: the sender must know when it is due. */
    DONE_NEW_BATCH,
    /** Into a new batch, behind one that is complete now. */
    DONE_CLOSED_BATCH,
    /** Nothing done: it would begin a batch, which was not wanted. */
    NEEDS_BATCH,
    /** The same, and the batch before is complete now. */
    NEEDS_BATCH_CLOSED_ONE,
    NO_MEMORY,
    /** Nothing done: the topic is gone or the producer closed; look again. */
    RETIRED
  }

  /** As time of sending: now. */
  static final long NOW = -1;

  /** A batch takes no records after so long, so that each has most of its delivery timeout. */
  private static final long MAX_OPEN_MILLIS = 1_000;

  private final String topic;
  private final ByteString topicId;
  private final int partition;
  private final ProducerConfig config;
  private final MemoryBudget budget;
  private final int batchBytes;
  private final long openMillis;
  private final Consumer<PartitionQueue> onActive;

  private final ArrayDeque<ProducerBatch> batches = new ArrayDeque<>();
  private boolean retired;
  private boolean registered;

  final SequenceState state = new SequenceState(this);

  /**
   * @param onActive takes this lane when it gets its first batch, and again after each end of its
   *     stay; called under this lane's lock
   */
  PartitionQueue(
      String topic,
      ByteString topicId,
      int partition,
      int batchBytes,
      ProducerConfig config,
      MemoryBudget budget,
      Consumer<PartitionQueue> onActive) {
    this.topic = topic;
    this.topicId = topicId;
    this.partition = partition;
    this.batchBytes = batchBytes;
    this.config = config;
    this.budget = budget;
    this.onActive = onActive;
    this.openMillis = Math.max(MAX_OPEN_MILLIS, config.linger().toMillis());
  }

  String topic() {
    return topic;
  }

  ByteString topicId() {
    return topicId;
  }

  int partition() {
    return partition;
  }

  /**
   * Any thread.
   *
   * @param recordBytes upper bound of what the record takes in a batch
   * @param nowMillis when it was sent, wall clock
   * @param sentNanos the same in {@link Ticks}, or NOW, which saves a look at the clock
   * @param mayCreateBatch whether a new batch may begin here; see the sticky choice of {@link
   *     TopicRoute}
   * @param force take memory beyond the limit
   */
  synchronized AppendResult append(
      ProducerRecord<byte[], byte[]> record,
      long recordBytes,
      long nowMillis,
      long sentNanos,
      CompletableFuture<RecordMetadata> future,
      boolean mayCreateBatch,
      boolean force) {
    if (retired) {
      return AppendResult.RETIRED;
    }
    long timestamp = record.timestampMillis() == null ? nowMillis : record.timestampMillis();
    ProducerBatch last = batches.peekLast();
    boolean closedOne = false;
    if (last != null && !last.full) {
      if (last.hasSpaceFor(recordBytes, batchBytes)
          && nowMillis - last.createdMillis <= openMillis) {
        if (!last.reserve(recordBytes, force)) {
          return AppendResult.NO_MEMORY;
        }
        if (last.tryAppend(timestamp, record, future)) {
          return AppendResult.DONE;
        }
      }
      last.full = true;
      closedOne = true;
    }
    if (!mayCreateBatch) {
      return closedOne ? AppendResult.NEEDS_BATCH_CLOSED_ONE : AppendResult.NEEDS_BATCH;
    }
    ProducerBatch batch =
        new ProducerBatch(
            this,
            budget,
            new BatchWriter(config.compression(), batchBytes),
            sentNanos == NOW ? Ticks.now() : sentNanos,
            nowMillis);
    if (!batch.reserve(recordBytes, force)) {
      return AppendResult.NO_MEMORY;
    }
    batch.tryAppend(timestamp, record, future);
    if (!registered) {
      // Before others can append to the batch: a flush must see what they put into it.
      onActive.accept(this);
      registered = true;
    }
    batches.addLast(batch);
    return closedOne ? AppendResult.DONE_CLOSED_BATCH : AppendResult.DONE_NEW_BATCH;
  }

  /** Sender: ends the stay if nothing is queued. */
  synchronized boolean unregisterIfIdle() {
    if (!batches.isEmpty()) {
      return false;
    }
    registered = false;
    return true;
  }

  /**
   * Sender: the next batch if it is time for it, removed from the queue.
   *
   * @param flushNanos batches begun until then do not wait for the linger time
   */
  synchronized ProducerBatch pollDue(long nowNanos, long flushNanos) {
    ProducerBatch head = batches.peekFirst();
    if (head == null) {
      return null;
    }
    boolean due =
        head.full
            || batches.size() > 1
            || nowNanos - head.createdNanos >= lingerNanos()
            || head.createdNanos <= flushNanos;
    return due ? batches.pollFirst() : null;
  }

  /** Sender: when the first queued batch must be sent; {@link Ticks#NEVER} when there is none. */
  synchronized long dueNanos() {
    ProducerBatch head = batches.peekFirst();
    return head == null ? Ticks.NEVER : head.createdNanos + lingerNanos();
  }

  /** Sender: creation of the first queued batch; {@link Ticks#NEVER} when there is none. */
  synchronized long oldestNanos() {
    ProducerBatch head = batches.peekFirst();
    return head == null ? Ticks.NEVER : head.createdNanos;
  }

  /** Sender: batches begun before that time, in order, removed. */
  synchronized List<ProducerBatch> pollCreatedBefore(long nanos) {
    List<ProducerBatch> old = List.of();
    while (!batches.isEmpty() && batches.peekFirst().createdNanos < nanos) {
      if (old.isEmpty()) {
        old = new ArrayList<>();
      }
      old.add(batches.pollFirst());
    }
    return old;
  }

  /** Sender: takes everything; no record is appended here afterwards. */
  synchronized List<ProducerBatch> retire() {
    retired = true;
    List<ProducerBatch> left = new ArrayList<>(batches);
    batches.clear();
    return left;
  }

  @Override
  public String toString() {
    return topic + "-" + partition;
  }

  private long lingerNanos() {
    return config.linger().toNanos();
  }
}
