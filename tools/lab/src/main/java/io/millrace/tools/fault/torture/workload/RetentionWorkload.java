package io.millrace.tools.fault.torture.workload;

import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.errors.RecordsLostException;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.TopicPartition;
import io.millrace.tools.cli.Waits;
import io.millrace.tools.fault.Violation;
import io.millrace.tools.fault.torture.cluster.TestCluster;
import java.time.Duration;
import java.util.List;

/**
 * Writes to a topic that retains only a few seconds of records, so that retention overtakes both
 * stopped replicas and a reader. The reader must be told about every record that it misses.
 */
public final class RetentionWorkload extends TortureWorkload {

  static final String TOPIC = "torture-retention";

  private static final TopicPartition PARTITION = new TopicPartition(TOPIC, 0);
  private static final int VALUE_BYTES = 64 * 1024;
  private static final int RETAINED_RECORDS = 16;

  private final Producer<byte[], byte[]> producer;
  private final Reader<byte[], byte[]> reader;
  private long maxEndOffset;
  private long position;

  public RetentionWorkload(Context context) throws InterruptedException {
    super(context);
    createTopic(
        TopicSpec.builder(TOPIC)
            .partitions(1)
            .replicas(context.brokers())
            .segmentBytes(RecordWorkload.SEGMENT_BYTES)
            .retentionBytes(RETAINED_RECORDS * VALUE_BYTES));
    producer =
        context
            .client()
            .producer(
                ProducerConfig.builder()
                    .requestTimeout(Duration.ofSeconds(2))
                    .deliveryTimeout(Duration.ofSeconds(10))
                    .build());
    reader =
        context.client().reader(ReaderConfig.builder().dataLossPolicy(DataLossPolicy.FAIL).build());
    reader.assign(List.of(PARTITION));
    seek(0);
  }

  @Override
  public Duration step() throws InterruptedException {
    byte[] value = new byte[VALUE_BYTES];
    random.nextBytes(value);
    var ack =
        history.call(
            "produce-expiring",
            TOPIC,
            () -> producer.trySend(ProducerRecord.of(TOPIC, null, value)));
    maxEndOffset++;
    if (ack.isOk()) {
      checker.observed(PARTITION, ack.value().offset(), value);
      maxEndOffset = ack.value().offset() + 1;
    }
    read();
    if (random.nextInt(20) == 0) {
      seek(Math.max(0, position - 2 * RETAINED_RECORDS));
    }
    return Duration.ofMillis(200);
  }

  private void read() {
    try {
      for (var record : reader.poll(Duration.ZERO)) {
        checker.check(
            record.offset() == position,
            Violation.GAP,
            "%s returned offset %d instead of %d",
            PARTITION,
            record.offset(),
            position);
        checker.observed(record);
        position = record.offset() + 1;
      }
    } catch (RecordsLostException e) {
      long start = e.logStartOffset();
      history.completed("read-expired", TOPIC, System.nanoTime(), e);
      checker.check(
          e.recordsLost() == start - position,
          Violation.GAP,
          "at offset %d: %s",
          position,
          e.getMessage());
      // Retention deletes whole segments, so it can keep somewhat less than the limit.
      checker.check(
          maxEndOffset - start >= RETAINED_RECORDS / 2,
          Violation.LOST,
          "retention deleted %d of %d records",
          start,
          maxEndOffset);
      seek(start);
    }
  }

  private void seek(long offset) {
    position = offset;
    reader.seek(PARTITION, offset);
  }

  @Override
  public void finish() throws InterruptedException {
    long end = checker.highWatermark(PARTITION);
    boolean done =
        Waits.until(
            TestCluster.RECOVERY_TIMEOUT,
            () -> {
              read();
              return position >= end && end - logStartOffset() <= 2 * RETAINED_RECORDS;
            });
    checker.check(
        done,
        Violation.UNAVAILABLE,
        "%s holds offsets %d to %d, and its reader is at %d",
        PARTITION,
        logStartOffset(),
        end,
        position);
  }

  private long logStartOffset() throws InterruptedException {
    var offsets =
        history.retry(
            "earliest", TOPIC, () -> admin.listOffsets(List.of(PARTITION), OffsetSpec.earliest()));
    return offsets.get(PARTITION).offset();
  }
}
