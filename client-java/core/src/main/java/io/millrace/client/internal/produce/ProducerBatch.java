package io.millrace.client.internal.produce;

import static java.util.Objects.requireNonNull;

import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.MillraceException;
import io.millrace.protocol.batch.BatchReader;
import io.millrace.protocol.batch.BatchWriter;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordView;
import io.millrace.protocol.message.TransactionRef;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.ObjIntConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Records for one partition that are sent and acknowledged together, with their futures and
 * reserved memory.
 *
 * <p>A batch is filled under its queue's lock, and then belongs to the sender thread. Its futures
 * complete on the callback thread.
 */
final class ProducerBatch {

  /** Memory counted for each record in addition to its bytes: its future and callbacks. */
  static final int RECORD_OVERHEAD_BYTES = 64;

  private static final long MIN_RESERVE_BYTES = 4 << 10;
  private static final long MAX_RESERVE_BYTES = 64 << 10;

  final PartitionQueue queue;
  final long createdNanos;

  final long createdMillis;
  private final MemoryBudget budget;
  private final BatchWriter writer;

  private final List<CompletableFuture<RecordMetadata>> futures = new ArrayList<>();

  /** The indexes of the records whose partition the application chose. */
  private final BitSet pinned = new BitSet(0);

  private long neededBytes;
  private long reservedBytes;

  /** True if some record has no key. */
  boolean hasKeylessRecord;

  /** True once the batch accepts no more records. Guarded by the queue's lock. */
  boolean closed;

  // Sender thread only.
  @Nullable ByteBuffer built;
  int sequence;

  /** The batch's position in its partition. Unlike the sequence, it never wraps. */
  long index;

  /** The in-flight attempt, or null. */
  @Nullable ProduceAttempt attempt;

  /** True once the result has been passed to the callback thread. */
  boolean completed;

  /** When a leader first rejected the batch as invalid. */
  long invalidSinceNanos = Ticks.NEVER;

  /** True once an attempt has ended with an unknown outcome. */
  boolean maybeStored;

  ProducerBatch(
      PartitionQueue queue,
      MemoryBudget budget,
      BatchWriter writer,
      long createdNanos,
      long createdMillis) {
    this.queue = queue;
    this.budget = budget;
    this.writer = writer;
    this.createdNanos = createdNanos;
    this.createdMillis = createdMillis;
  }

  boolean hasSpaceFor(long recordBytes, int limitBytes) {
    return futures.isEmpty() || writer.estimatedBytes() + recordBytes <= limitBytes;
  }

  /**
   * Reserves memory for a record. Returns false if the buffer is full.
   *
   * @param force true to exceed the limit, for a record that already holds a reservation
   */
  boolean reserve(long recordBytes, boolean force) {
    long missing = neededBytes + recordBytes + RECORD_OVERHEAD_BYTES - reservedBytes;
    if (missing <= 0) {
      return true;
    }
    long step = Math.min(MAX_RESERVE_BYTES, Math.max(MIN_RESERVE_BYTES, reservedBytes / 4));
    if (missing < step && budget.tryReserve(step)) {
      reservedBytes += step;
      return true;
    }
    if (force) {
      budget.reserve(missing);
    } else if (!budget.tryReserve(missing)) {
      return false;
    }
    reservedBytes += missing;
    return true;
  }

  /** Appends a record whose memory is reserved. Returns false if it does not fit. */
  boolean tryAppend(
      long timestampMillis,
      ProducerRecord<byte[], byte[]> record,
      CompletableFuture<RecordMetadata> future) {
    int before = writer.estimatedBytes();
    if (!writer.tryAppend(timestampMillis, record.key(), record.value(), record.headers())) {
      return false;
    }
    neededBytes += writer.estimatedBytes() - before + RECORD_OVERHEAD_BYTES;
    if (record.partition() != null) {
      pinned.set(futures.size());
    }
    hasKeylessRecord |= record.key() == null;
    futures.add(future);
    return true;
  }

  void build(long producerId, short epoch, int sequence) {
    this.sequence = sequence;
    built = writer.build(producerId, epoch, sequence);
  }

  void build(TransactionRef transaction, int sequence) {
    this.sequence = sequence;
    short epoch = (short) transaction.getEpoch();
    built = writer.buildTransactional(transaction.getProducerId(), epoch, sequence);
  }

  /** Turns a batch that is not stored back into records, which take over its reserved memory. */
  List<TopicRoute.Waiting> unpack(long sinceNanos) {
    List<TopicRoute.Waiting> records = new ArrayList<>();
    for (RecordView view : decode()) {
      int i = records.size();
      Integer partition = pinned.get(i) ? queue.partition : null;
      var record =
          new ProducerRecord<>(
              queue.topic, partition, view.key(), view.value(), view.headers(), view.timestamp());
      long memoryBytes = i == futures.size() - 1 ? reservedBytes : 0;
      records.add(new TopicRoute.Waiting(record, futures.get(i), memoryBytes, sinceNanos));
    }
    return records;
  }

  private List<RecordView> decode() {
    if (built == null) {
      build(SequenceState.NO_PRODUCER_ID, (short) -1, -1);
    }
    try {
      return BatchReader.records(requireNonNull(built).duplicate(), writer.estimatedBytes());
    } catch (InvalidBatchException e) {
      throw new IllegalStateException("a buffered batch of " + queue + " is corrupt", e);
    }
  }

  int bytes() {
    return requireNonNull(built).remaining();
  }

  int recordCount() {
    return futures.size();
  }

  boolean inFlight() {
    return attempt != null;
  }

  void complete(long baseOffset, long term, FsyncPolicy fsync, boolean duplicate) {
    String topic = queue.topic;
    int partition = queue.partition;
    finish(
        (future, i) ->
            future.complete(
                new RecordMetadata(topic, partition, baseOffset + i, term, fsync, duplicate)));
  }

  void fail(MillraceException failure) {
    finish((future, i) -> future.completeExceptionally(failure));
  }

  private void finish(ObjIntConsumer<CompletableFuture<RecordMetadata>> complete) {
    var pending = futures; // The task must not refer to this batch, whose bytes count as free.
    budget.releaseAndComplete(
        reservedBytes,
        () -> {
          for (int i = 0; i < pending.size(); i++) {
            complete.accept(pending.get(i), i);
          }
        });
  }
}
