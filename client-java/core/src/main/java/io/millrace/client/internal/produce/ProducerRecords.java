package io.millrace.client.internal.produce;

import io.millrace.client.internal.util.Copies;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;

/** Operations on serialized records that have to wait outside of a batch. */
public final class ProducerRecords {

  private ProducerRecords() {}

  /** Returns the size of a record in a batch, before compression. */
  public static long bytesOf(ProducerRecord<byte[], byte[]> record) {
    return BatchWriter.singleRecordBatchBytes(record.key(), record.value(), record.headers())
        - BatchHeader.SIZE;
  }

  /** The application may fill its arrays again as soon as {@code send} has returned. */
  public static ProducerRecord<byte[], byte[]> copyOf(ProducerRecord<byte[], byte[]> record) {
    return new ProducerRecord<>(
        record.topic(),
        record.partition(),
        Copies.copyOf(record.key()),
        Copies.copyOf(record.value()),
        Copies.copyOf(record.headers()),
        record.timestampMillis());
  }
}
