package io.millrace.broker.partition;

import io.millrace.broker.partition.state.BatchId;
import io.millrace.broker.partition.state.Sequences;
import io.millrace.common.Compression;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import java.nio.ByteBuffer;
import java.util.List;

/** Builds record batches. */
public final class Batches {

  static final long TIMESTAMP = 1_700_000_000_000L;

  private Batches() {}

  public static ByteBuffer of(BatchId id, int valueBytes) {
    int records = Sequences.distance(id.firstSequence(), id.lastSequence()) + 1;
    return writer(records, valueBytes).build(id.producerId(), id.epoch(), id.firstSequence());
  }

  /** Returns a batch without a producer id. */
  public static ByteBuffer plain(int records, int valueBytes) {
    return writer(records, valueBytes)
        .build(BatchHeader.NO_PRODUCER_ID, BatchHeader.NO_PRODUCER_EPOCH, BatchHeader.NO_SEQUENCE);
  }

  private static BatchWriter writer(int records, int valueBytes) {
    BatchWriter writer = new BatchWriter(Compression.NONE, 64 * 1024 * 1024);
    byte[] value = new byte[valueBytes];
    for (int i = 0; i < records; i++) {
      writer.tryAppend(TIMESTAMP, null, value, List.of());
    }
    return writer;
  }
}
