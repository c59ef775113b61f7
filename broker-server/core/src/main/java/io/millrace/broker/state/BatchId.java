package io.millrace.broker.state;

import io.millrace.protocol.batch.BatchHeader;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/** Identifies a batch of an idempotent producer. A retry has the same id. */
public record BatchId(long producerId, short epoch, int firstSequence, int lastSequence) {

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
