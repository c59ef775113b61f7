package io.millrace.broker.partition.state;

import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.Crc32c;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/** Identifies a batch of an idempotent producer. A retry has the same id. */
public record BatchId(long producerId, short epoch, int firstSequence, int lastSequence) {

  /**
   * The epoch of an id from {@link #ofContent}. Real epochs start at 0, so the restored state of a
   * producer never fences it, and its next batch replaces that state.
   */
  public static final short RESTORED_EPOCH = -1;

  /**
   * Identifies a batch of a restored partition, with a checksum and its first timestamp in the
   * place of the sequences. Those have lost their meaning: the producer may be far ahead of the
   * snapshot, or may have started again at 0 because the topic has a new id.
   */
  public static BatchId ofContent(ByteBuffer batch) {
    int pos = batch.position();
    int from = pos + BatchHeader.PRODUCER_ID_OFFSET; // The broker rewrites earlier fields.
    return new BatchId(
        BatchHeader.producerId(batch, pos),
        RESTORED_EPOCH,
        Crc32c.of(batch, from, batch.limit() - from),
        Long.hashCode(batch.getLong(pos + BatchHeader.BASE_TIMESTAMP_OFFSET)));
  }

  /**
   * Reads the id from the batch header at {@code pos}, or returns null if it has no producer id.
   */
  public static @Nullable BatchId of(ByteBuffer batch, int pos) {
    long producerId = BatchHeader.producerId(batch, pos);
    if (producerId == BatchHeader.NO_PRODUCER_ID) {
      return null;
    }
    int first = batch.getInt(pos + BatchHeader.BASE_SEQUENCE_OFFSET);
    return new BatchId(
        producerId,
        batch.getShort(pos + BatchHeader.PRODUCER_EPOCH_OFFSET),
        first,
        Sequences.plus(first, BatchHeader.recordCount(batch, pos) - 1));
  }

  @Override
  public String toString() {
    return "producer %s epoch %s sequence %s..%s"
        .formatted(producerId, epoch, firstSequence, lastSequence);
  }
}
