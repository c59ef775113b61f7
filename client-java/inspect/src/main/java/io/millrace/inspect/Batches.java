package io.millrace.inspect;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordCursor;
import io.millrace.protocol.batch.RecordView;
import java.nio.ByteBuffer;
import java.util.function.Predicate;

/**
 * Reads records without decoding them to objects, which can take thirty times their size. Code that
 * the console runs inside a broker must read this way.
 */
public final class Batches {
  private Batches() {}

  /**
   * Creates a reader that returns one encoded batch at a time, as the value of a record whose
   * offset is the first one that was asked for.
   *
   * @param prefetch how many records it may fetch ahead, within 1 MiB
   */
  public static Reader<byte[], byte[]> reader(
      MillraceClient client, int prefetch, DataLossPolicy onDataLoss) {
    return client.reader(
        ReaderConfig.builder()
            .prefetch(Prefetch.of(prefetch).withBytes(1 << 20).withMaxPollRecords(1))
            .wholeBatches(true)
            .dataLossPolicy(onDataLoss)
            .build());
  }

  /**
   * Visits the records of such a batch below {@code end}, until the visitor returns false. The
   * visitor must not block.
   *
   * @return the number of records visited
   */
  public static int forEach(
      ConsumerRecord<byte[], byte[]> batch, long end, Predicate<RecordCursor> visitor) {
    int visited = 0;
    try (RecordCursor record = RecordCursor.open(ByteBuffer.wrap(batch.value()))) {
      for (boolean more = true; more && record.next() && record.offset() < end; ) {
        if (record.offset() >= batch.offset()) {
          visited++;
          more = visitor.test(record);
        }
      }
    } catch (InvalidBatchException e) {
      throw new MillraceException(
          ErrorCode.UNREADABLE_BATCH,
          "cannot read offset %s of %s: %s"
              .formatted(batch.offset(), batch.topicPartition(), e.getMessage()));
    }
    return visited;
  }

  /** Estimates the heap that {@link #decode} needs. */
  static long decodedBytes(RecordCursor record) {
    return record.content().remaining() + 100L * (1 + record.headerCount());
  }

  static ConsumerRecord<byte[], byte[]> decode(TopicPartition partition, RecordCursor record) {
    RecordView view = record.decode();
    return new ConsumerRecord<>(
        partition.topic(),
        partition.partition(),
        view.offset(),
        view.timestamp(),
        view.key(),
        view.value(),
        view.headers());
  }
}
