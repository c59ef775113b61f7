package io.millrace.http.console;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.common.Header;
import io.millrace.common.TopicPartition;
import io.millrace.http.server.HttpException;
import io.millrace.inspect.DeadLetterTopics;
import io.millrace.inspect.RecordScanner;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * Reads pages of records and counts dead letters. Records are decoded on the broker's heap, so only
 * one request reads at a time and keeps only a {@link Preview} of each record. Thread-safe.
 */
final class RecordApi {

  /** An offset that selects the last page. */
  static final long LATEST = Long.MAX_VALUE;

  private static final int PAGE_RECORDS = 10;
  private static final int MAX_VALUE_BYTES = 4096;
  private static final int MAX_FIELD_BYTES = 512;
  private static final int MAX_HEADERS = 32;

  /** A batch of empty headers takes about 40 times its size once it is decoded. */
  private static final int MAX_BATCH_BYTES =
      (int) Math.min(32 << 20, Runtime.getRuntime().maxMemory() / 128);

  private static final ReaderConfig READER =
      ReaderConfig.builder()
          .prefetch(Prefetch.of(PAGE_RECORDS).withBytes(1 << 20).withMaxPollRecords(1))
          .maxDecompressedBytes(MAX_BATCH_BYTES)
          .dataLossPolicy(DataLossPolicy.SKIP)
          .build();

  /** {@code older} and {@code newer} are the offsets of the adjacent pages, or null. */
  record Page(List<Row> records, long start, long end, Long older, Long newer) {}

  record Row(
      long offset,
      long timestampMillis,
      Preview key,
      Preview value,
      List<Field> headers,
      int headerCount,
      Failure failure) {}

  record Field(Preview name, Preview value) {}

  /** The origin of a dead letter. */
  record Failure(String topic, int partition, long offset, int attempts, Preview reason) {}

  record DeadLetters(String topic, int partition, long stored, long open, long firstOpen) {}

  private final MillraceClient client;
  private final Admin admin;
  private final Semaphore reading;

  /** The instances of all users share the single permit of {@code reading}. */
  RecordApi(MillraceClient client, Semaphore reading) {
    this.reading = reading;
    this.client = client;
    this.admin = client.admin();
  }

  /** Reads from an offset. One outside the log selects the first or last page. */
  Page page(TopicPartition partition, long offset) throws InterruptedException {
    long start = lookUp(List.of(partition), OffsetSpec.earliest()).get(partition).offset();
    long end = lookUp(List.of(partition), OffsetSpec.latest()).get(partition).offset();
    long from = Math.max(start, offset < end ? offset : end - PAGE_RECORDS);
    List<Row> rows = read(partition, from, end);
    boolean gaps = hasGaps(rows, from, end) || isCompacted(partition);
    if (gaps && offset >= end) {
      from = pageBefore(partition, start, end, true);
      rows = read(partition, from, end);
    }
    long next = rows.size() < PAGE_RECORDS ? end : rows.get(rows.size() - 1).offset() + 1;
    Long older = from > start ? pageBefore(partition, start, from, gaps) : null;
    return new Page(rows, start, end, older, next < end ? next : null);
  }

  private static boolean hasGaps(List<Row> page, long from, long end) {
    long offsets = Math.min(PAGE_RECORDS, end - from);
    return page.stream().filter(row -> row.offset() < from + offsets).count() < offsets;
  }

  private boolean isCompacted(TopicPartition partition) throws InterruptedException {
    return Calls.await(admin.describeTopic(partition.topic())).cleanupPolicy()
        != CleanupPolicy.DELETE;
  }

  /**
   * Returns the offset of the last full page before {@code end}, or else {@code start}.
   *
   * @param gaps whether to expect offsets without a record, after compaction or an abort
   */
  private long pageBefore(TopicPartition partition, long start, long end, boolean gaps)
      throws InterruptedException {
    long high = Math.max(start, end - PAGE_RECORDS);
    if (!gaps) {
      return high;
    }
    // A log cannot be read backwards, so this is a binary search.
    long low = start;
    while (low < high) {
      long middle = (low + high + 1) / 2;
      List<Row> rows = read(partition, middle, end);
      if (rows.size() == PAGE_RECORDS) {
        low = rows.get(0).offset();
      } else {
        high = middle - 1;
      }
    }
    return low;
  }

  private List<Row> read(TopicPartition partition, long from, long end)
      throws InterruptedException {
    if (!reading.tryAcquire(Calls.TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)) {
      throw new HttpException(503, "The console is busy reading other records");
    }
    try (var scanner =
        new RecordScanner(client.reader(READER), Map.of(partition, from), Map.of(partition, end))) {
      return Stream.generate(() -> scanner.next(Calls.TIMEOUT))
          .limit(PAGE_RECORDS)
          .takeWhile(Objects::nonNull)
          .map(RecordApi::row)
          .toList();
    } finally {
      reading.release();
    }
  }

  private static Row row(ConsumerRecord<byte[], byte[]> record) {
    FailureHeaders failure = FailureHeaders.of(record);
    return new Row(
        record.offset(),
        record.timestampMillis(),
        Preview.of(record.key(), MAX_FIELD_BYTES),
        Preview.of(record.value(), MAX_VALUE_BYTES),
        record.headers().stream().limit(MAX_HEADERS).map(RecordApi::field).toList(),
        record.headers().size(),
        failure == null ? null : failure(failure));
  }

  private static Field field(Header header) {
    return new Field(
        Preview.ofText(header.key(), MAX_FIELD_BYTES), Preview.of(header.value(), MAX_FIELD_BYTES));
  }

  private static Failure failure(FailureHeaders headers) {
    return new Failure(
        Preview.ofText(headers.originTopic(), MAX_FIELD_BYTES).text(),
        headers.originPartition(),
        headers.originOffset(),
        headers.attempts(),
        Preview.ofText(headers.reason(), MAX_FIELD_BYTES));
  }

  /** Lists the partitions of dead-letter topics that contain records. */
  List<DeadLetters> deadLetters() throws InterruptedException {
    List<TopicPartition> partitions = deadLetterPartitions();
    var marks = Calls.await(admin.committedOffsets(DeadLetterTopics.PROGRESS_GROUP, partitions));
    var starts = lookUp(partitions, OffsetSpec.earliest());
    var ends = lookUp(partitions, OffsetSpec.latest());
    List<DeadLetters> rows = new ArrayList<>();
    for (TopicPartition each : partitions) {
      long start = starts.get(each).offset();
      long end = ends.get(each).offset();
      if (end > start) {
        long open = DeadLetterTopics.countOpen(start, end, marks.get(each));
        long firstOpen = DeadLetterTopics.firstOpen(start, marks.get(each));
        rows.add(new DeadLetters(each.topic(), each.partition(), end - start, open, firstOpen));
      }
    }
    return rows;
  }

  private List<TopicPartition> deadLetterPartitions() throws InterruptedException {
    List<TopicPartition> partitions = new ArrayList<>();
    for (String topic : Calls.await(DeadLetterTopics.list(admin))) {
      for (var each : Calls.await(admin.describeTopic(topic)).partitions()) {
        partitions.add(new TopicPartition(topic, each.partition()));
      }
    }
    return partitions;
  }

  private Map<TopicPartition, Admin.OffsetAndTime> lookUp(
      List<TopicPartition> partitions, OffsetSpec spec) throws InterruptedException {
    return Calls.await(admin.listOffsets(partitions, spec));
  }
}
