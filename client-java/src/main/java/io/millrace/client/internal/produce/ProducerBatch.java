package io.millrace.client.internal.produce;

import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.MillraceException;
import io.millrace.protocol.batch.BatchWriter;
import java.nio.ByteBuffer;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * Records for one partition that are sent, stored and answered as one.
 *
 * <p>Owns: the records' bytes, their futures, and the memory reserved for both.
 *
 * <p>Threads: filled under the lock of its lane while it is the last in the queue; afterwards it
 * belongs to the sender thread; its futures are completed on the callback thread.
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
  private long neededBytes;
  private long reservedBytes;

  /** Closed for records: sent as soon as it is its turn. Guarded by the lane's lock. */
  boolean full;

  // Sender thread only.
  ByteBuffer built;
  int sequence;

  /** Counts the batches of the lane in the order of their sequences, which start again some day. */
  long index;

  /** Null = not under way. */
  ProduceAttempt attempt;

  /** Its futures are complete, or handed over to be. */
  boolean completed;

  /** An attempt ended without an answer: the batch may be stored, now or later. */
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
   * False when memory is used up; then nothing has changed.
   *
   * @param force for records that were counted before they came here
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

  /** False when there is no room in the batch. Memory was reserved before. */
  boolean tryAppend(
      long timestampMillis,
      ProducerRecord<byte[], byte[]> record,
      CompletableFuture<RecordMetadata> future) {
    int before = writer.estimatedBytes();
    if (!writer.tryAppend(timestampMillis, record.key(), record.value(), record.headers())) {
      return false;
    }
    neededBytes += writer.estimatedBytes() - before + RECORD_OVERHEAD_BYTES;
    futures.add(future);
    return true;
  }

  void build(long producerId, short epoch, int sequence) {
    this.sequence = sequence;
    built = writer.build(producerId, epoch, sequence);
  }

  int bytes() {
    return built.remaining();
  }

  int recordCount() {
    return futures.size();
  }

  boolean inFlight() {
    return attempt != null;
  }

  /** Callback thread. Memory comes free when the callbacks have run. */
  void complete(long baseOffset, long term, FsyncPolicy fsync, boolean duplicate) {
    String topic = queue.topic();
    int partition = queue.partition();
    for (int i = 0; i < futures.size(); i++) {
      futures
          .get(i)
          .complete(new RecordMetadata(topic, partition, baseOffset + i, term, fsync, duplicate));
    }
    budget.release(reservedBytes);
  }

  /** Callback thread. */
  void fail(MillraceException failure) {
    futures.forEach(future -> future.completeExceptionally(failure));
    budget.release(reservedBytes);
  }
}
