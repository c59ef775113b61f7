package io.millrace.client.internal.produce;

import com.google.errorprone.annotations.concurrent.GuardedBy;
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
import org.jspecify.annotations.Nullable;

/**
 * The unsent batches of one partition. Application threads append to the last batch and the sender
 * removes the first. Sent batches move to {@link #state}, which only the sender thread uses.
 */
final class PartitionQueue {

  enum AppendResult {
    /** Appended to the open batch. */
    DONE,
    /** Appended to a new batch, whose linger time the sender must schedule. */
    DONE_NEW_BATCH,
    /** Appended to a new batch. It or the previous one is full and ready to send. */
    DONE_CLOSED_BATCH,
    /** Not appended, because the caller did not allow a new batch. */
    NEEDS_BATCH,
    /** Like NEEDS_BATCH, and the previous batch is full and ready to send. */
    NEEDS_BATCH_CLOSED_ONE,
    NO_MEMORY,
    /** Not appended, because the topic was deleted or has grown, or the producer closed. */
    RETIRED
  }

  /** Stands for the current time, so that the clock is read only when a batch is created. */
  static final long NOW = -1;

  /**
   * An unsent batch takes records for this share of the delivery timeout, which counts from its
   * first record. A much shorter time would limit the throughput: if batches closed after a second,
   * five in flight could not keep up with any steady sender once an ack takes five seconds.
   */
  private static final int OPEN_PERCENT = 10;

  /** Keyless records move to another partition after at most this many batches. */
  private static final int MAX_STICKY_BATCHES = 16;

  final String topic;
  final ByteString topicId;
  final int partition;

  /** The partition count with which records are routed to this queue. */
  final int partitionCount;

  private final ProducerConfig config;
  private final MemoryBudget budget;
  private final int batchBytes;
  private final long openMillis;
  private final Consumer<PartitionQueue> onActive;

  @GuardedBy("this")
  private final ArrayDeque<ProducerBatch> batches = new ArrayDeque<>();

  @GuardedBy("this")
  private boolean retired;

  @GuardedBy("this")
  private boolean registered;

  @GuardedBy("this")
  private int stickyBatches;

  final SequenceState state = new SequenceState(this);

  /** Whether the oldest unacknowledged batch is overdue. Set by the sender thread. */
  volatile boolean stalled;

  /** When a batch was last sent, or 0. Sender thread only. */
  long lastSentNanos;

  /**
   * @param onActive called under this queue's lock when an idle queue receives a batch
   */
  PartitionQueue(
      String topic,
      ByteString topicId,
      int partition,
      int partitionCount,
      int batchBytes,
      ProducerConfig config,
      MemoryBudget budget,
      Consumer<PartitionQueue> onActive) {
    this.topic = topic;
    this.topicId = topicId;
    this.partition = partition;
    this.partitionCount = partitionCount;
    this.batchBytes = batchBytes;
    this.config = config;
    this.budget = budget;
    this.onActive = onActive;
    this.openMillis =
        Math.max(
            config.deliveryTimeout().toMillis() * OPEN_PERCENT / 100, config.linger().toMillis());
  }

  /**
   * Copies a record into the open batch or a new one.
   *
   * @param recordBytes an upper bound of the record's encoded size
   * @param nowMillis the wall-clock time of the send
   * @param sentNanos the time of the send in {@link Ticks}, or NOW
   * @param mayCreateBatch false if the sticky partitioner may pick another partition instead
   * @param force true to exceed the memory limit if necessary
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
    // When the buffer is nearly full, take no record for a partition that has stalled or has
    // several unsent batches. A fast producer could otherwise fill the buffer before a stall is
    // detected.
    if (!force && (stalled || batches.size() > 1) && budget.isNearlyFull()) {
      return AppendResult.NO_MEMORY;
    }
    ProducerBatch last = batches.peekLast();
    boolean closedOne = false;
    if (last != null && !last.closed) {
      if (last.hasSpaceFor(recordBytes, batchBytes)
          && nowMillis - last.createdMillis <= openMillis) {
        if (!last.reserve(recordBytes, force)) {
          return AppendResult.NO_MEMORY;
        }
        if (last.tryAppend(timestamp, record, future)) {
          return AppendResult.DONE;
        }
      }
      last.closed = true;
      closedOne = true;
    }
    if (!mayCreateBatch && (closedOne || !staysSticky())) {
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
      // Register before other threads can append, so that their flush finds this batch.
      onActive.accept(this);
      registered = true;
    }
    batches.addLast(batch);
    return closedOne || isFull(batch)
        ? AppendResult.DONE_CLOSED_BATCH
        : AppendResult.DONE_NEW_BATCH;
  }

  /**
   * Keeps keyless records here while a batch is in flight, so that they collect behind it. Moving
   * on after every batch would keep all brokers busy with tiny batches (KIP-794).
   */
  @GuardedBy("this")
  private boolean staysSticky() {
    return registered && ++stickyBatches % MAX_STICKY_BATCHES != 0;
  }

  /** Marks the queue as idle and returns true if it is empty. */
  synchronized boolean unregisterIfIdle() {
    if (!batches.isEmpty()) {
      return false;
    }
    registered = false;
    stalled = false;
    return true;
  }

  /**
   * Removes and returns the first batch if it is full or was created by the given time, or null.
   */
  synchronized @Nullable ProducerBatch pollDue(long flushNanos) {
    ProducerBatch head = batches.peekFirst();
    if (head == null) {
      return null;
    }
    boolean due = isFull(head) || batches.size() > 1 || head.createdNanos <= flushNanos;
    return due ? batches.pollFirst() : null;
  }

  /** One large record fills a batch, which then has no reason to wait for a second. */
  boolean isFull(ProducerBatch batch) {
    return batch.closed || !batch.hasSpaceFor(1, batchBytes);
  }

  /** Returns the creation time of the first batch, or {@link Ticks#NEVER}. */
  synchronized long oldestNanos() {
    ProducerBatch head = batches.peekFirst();
    return head == null ? Ticks.NEVER : head.createdNanos;
  }

  synchronized List<ProducerBatch> pollCreatedBefore(long nanos) {
    List<ProducerBatch> old = new ArrayList<>();
    while (!batches.isEmpty() && batches.peekFirst().createdNanos < nanos) {
      old.add(batches.pollFirst());
    }
    return old;
  }

  /** Removes and returns all batches, and rejects further appends. */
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
}
