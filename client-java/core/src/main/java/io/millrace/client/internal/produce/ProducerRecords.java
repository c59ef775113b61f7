package io.millrace.client.internal.produce;

import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.Header;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.BatchWriter;
import java.util.List;
import org.jspecify.annotations.Nullable;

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
    List<Header> headers = record.headers();
    return new ProducerRecord<>(
        record.topic(),
        record.partition(),
        copyOf(record.key()),
        copyOf(record.value()),
        headers.isEmpty()
            ? List.of()
            : headers.stream().map(each -> new Header(each.key(), copyOf(each.value()))).toList(),
        record.timestampMillis());
  }

  private static byte @Nullable [] copyOf(byte @Nullable [] bytes) {
    return bytes == null ? null : bytes.clone();
  }
}
