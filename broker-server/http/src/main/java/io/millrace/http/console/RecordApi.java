package io.millrace.http.console;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.internal.produce.Murmur2;
import io.millrace.client.internal.util.Deadline;
import io.millrace.common.FailureHeaderNames;
import io.millrace.common.TopicPartition;
import io.millrace.http.server.HttpException;
import io.millrace.inspect.DeadLetterTopics;
import io.millrace.inspect.RecordScanner;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.InvalidBatchException;
import io.millrace.protocol.batch.RecordCursor;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;

/**
 * Reads pages of records, searches for keys and counts dead letters. Batches are fetched to the
 * broker's heap, so only one request reads at a time and keeps only a {@link Preview} of each
 * record. Thread-safe.
 */
final class RecordApi {

  /** The displayed length of a key or header, and the longest key that can be searched for. */
  static final int MAX_FIELD_BYTES = 512;

  /** One request searches this many records, or for {@link #SEARCH_MILLIS} if that ends sooner. */
  private static final int SEARCH_RECORDS = 100_000;

  private static final long SEARCH_MILLIS = 500;

  private static final int PAGE_RECORDS = 10;
  private static final int MAX_VALUE_BYTES = 4096;
  private static final int MAX_HEADERS = 32;

  /**
   * Selects records. Everything but the partition may be null.
   *
   * @param offset where to begin. By default a search begins at the log start, and a page is the
   *     last one.
   * @param timeMillis begins at the first record with at least this timestamp instead
   * @param end an offset at which to stop, although the log may have grown beyond it
   * @param key searches for the records with exactly this key
   */
  record Query(TopicPartition partition, Long offset, Long timeMillis, Long end, byte[] key) {}

  /**
   * {@code older} and {@code newer} are the offsets of the adjacent pages, or null. A search
   * continues at {@code newer}.
   *
   * @param heldBack whether readers must stop below the end that the query asked for
   */
  record Page(
      List<Row> records,
      long start,
      long end,
      boolean heldBack,
      Long older,
      Long newer,
      Search search) {}

  /** The offsets that were searched, and the partition that producers choose for the key. */
  record Search(long from, long to, int keyPartition) {}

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
  private final Semaphore searching = new Semaphore(1);

  /** The instances of all users share the single permit of {@code reading}. */
  RecordApi(MillraceClient client, Semaphore reading) {
    this.reading = reading;
    this.client = client;
    this.admin = client.admin();
  }

  Page query(Query query) throws InterruptedException {
    TopicPartition partition = query.partition();
    long start = lookUp(partition, OffsetSpec.earliest());
    long latest = lookUp(partition, OffsetSpec.latest());
    long end = query.end() == null ? latest : Math.max(start, Math.min(latest, query.end()));
    long offset =
        query.timeMillis() != null
            ? lookUp(partition, OffsetSpec.atTime(query.timeMillis()))
            : Objects.requireNonNullElse(query.offset(), query.key() == null ? end : start);
    if (query.key() == null) {
      return page(partition, start, offset, end, query.end() != null && latest < query.end());
    }
    // Readers take turns, so a user with one search at a time delays the others by one search.
    if (!searching.tryAcquire()) {
      throw new HttpException(503, "You can run one search at a time. Retry when it has ended");
    }
    try {
      return search(partition, query.key(), start, Math.max(start, Math.min(offset, end)), end);
    } finally {
      searching.release();
    }
  }

  /**
   * Scans forward until it has a page of matches, reaches {@code end} or has used up its limits.
   */
  private Page search(TopicPartition partition, byte[] key, long start, long from, long end)
      throws InterruptedException {
    int partitions = Calls.await(admin.describeTopic(partition.topic())).partitions().size();
    List<Row> rows = new ArrayList<>();
    long to = end;
    acquireTurn();
    try (var reader = newReader(SEARCH_RECORDS);
        var scanner = new RecordScanner(reader, Map.of(partition, from), Map.of(partition, end))) {
      var batch = scanner.poll(Calls.TIMEOUT);
      Deadline deadline = Deadline.after(SEARCH_MILLIS);
      for (int read = 0; batch != null; ) {
        // The record limit can end the search inside a batch.
        long limit = Math.min(end, batch.offset() + SEARCH_RECORDS - read);
        if (limit < BatchHeader.nextOffset(ByteBuffer.wrap(batch.value()), 0)) {
          to = limit;
        }
        read += addRows(batch, to, ByteBuffer.wrap(key), rows);
        boolean more = to == end && read < SEARCH_RECORDS && rows.size() < PAGE_RECORDS;
        batch = more ? scanner.poll(Duration.ofMillis(deadline.remainingMillis())) : null;
      }
      if (rows.size() == PAGE_RECORDS) {
        to = rows.get(PAGE_RECORDS - 1).offset() + 1;
      } else if (to == end) {
        // The position also passes aborted records, so a long run of them cannot stall the search.
        to = scanner.isDone() ? end : reader.position(partition);
      }
      if (to == from && from < end) {
        throw new HttpException(503, "No record arrived in time: " + reader.health());
      }
    } finally {
      reading.release();
    }
    var search = new Search(from, to, Murmur2.partition(key, partitions));
    return new Page(rows, start, end, false, null, to < end ? to : null, search);
  }

  /** Reads from an offset. One outside the log selects the first or last page. */
  private Page page(TopicPartition partition, long start, long offset, long end, boolean heldBack)
      throws InterruptedException {
    long from = Math.max(start, offset < end ? offset : end - PAGE_RECORDS);
    List<Row> rows = read(partition, from, end);
    boolean gaps = hasGaps(rows, from, end) || isCompacted(partition);
    if (gaps && offset >= end) {
      from = pageBefore(partition, start, end, true);
      rows = read(partition, from, end);
    }
    long next = rows.size() < PAGE_RECORDS ? end : rows.get(rows.size() - 1).offset() + 1;
    Long older = from > start ? pageBefore(partition, start, from, gaps) : null;
    return new Page(rows, start, end, heldBack, older, next < end ? next : null, null);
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
    // A log cannot be read backwards, so this is a binary search. It tries the end first, which
    // usually has no gaps and which a page that follows the log asks for every second.
    long low = start;
    for (long middle = high; low < high; middle = (low + high + 1) / 2) {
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
    acquireTurn();
    try (var scanner =
        new RecordScanner(
            newReader(PAGE_RECORDS), Map.of(partition, from), Map.of(partition, end))) {
      List<Row> rows = new ArrayList<>();
      for (var batch = scanner.next(Calls.TIMEOUT); batch != null; ) {
        addRows(batch, end, null, rows);
        batch = rows.size() < PAGE_RECORDS ? scanner.next(Calls.TIMEOUT) : null;
      }
      return rows;
    } finally {
      reading.release();
    }
  }

  /**
   * Adds a batch's records below {@code end} until the page is full.
   *
   * @param key the key that they must have, or null for any
   * @return the number of records read
   */
  private static int addRows(
      ConsumerRecord<byte[], byte[]> batch, long end, ByteBuffer key, List<Row> rows) {
    int read = 0;
    try (RecordCursor record = RecordCursor.open(ByteBuffer.wrap(batch.value()))) {
      while (rows.size() < PAGE_RECORDS && record.next() && record.offset() < end) {
        if (record.offset() >= batch.offset()) {
          read++;
          if (key == null || key.equals(record.key())) {
            rows.add(row(record));
          }
        }
      }
    } catch (InvalidBatchException e) {
      throw new HttpException(422, "Cannot read offset " + batch.offset() + ": " + e.getMessage());
    }
    return read;
  }

  private void acquireTurn() throws InterruptedException {
    if (!reading.tryAcquire(Calls.TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)) {
      throw new HttpException(503, "The console is busy reading other records");
    }
  }

  private Reader<byte[], byte[]> newReader(int records) {
    return client.reader(
        ReaderConfig.builder()
            .prefetch(Prefetch.of(records).withBytes(1 << 20).withMaxPollRecords(1))
            .wholeBatches(true)
            .dataLossPolicy(DataLossPolicy.SKIP)
            .build());
  }

  private static Row row(RecordCursor record) {
    List<Field> headers = new ArrayList<>();
    for (var each = record.headers(); headers.size() < MAX_HEADERS && each.next(); ) {
      headers.add(new Field(preview(each.name()), preview(each.value())));
    }
    return new Row(
        record.offset(),
        record.timestamp(),
        preview(record.key()),
        Preview.of(record.value(), MAX_VALUE_BYTES),
        headers,
        record.headerCount(),
        failure(record));
  }

  private static Preview preview(ByteBuffer field) {
    return Preview.of(field, MAX_FIELD_BYTES);
  }

  /** Returns null unless the record is a dead letter. */
  private static Failure failure(RecordCursor record) {
    Preview topic = preview(record.header(FailureHeaderNames.ORIGIN_TOPIC));
    if (topic == null) {
      return null;
    }
    return new Failure(
        topic.text(),
        (int) number(record, FailureHeaderNames.ORIGIN_PARTITION, -1),
        number(record, FailureHeaderNames.ORIGIN_OFFSET, -1),
        (int) number(record, FailureHeaderNames.ATTEMPTS, 0),
        preview(record.header(FailureHeaderNames.REASON)));
  }

  private static long number(RecordCursor record, String header, long absent) {
    Preview value = preview(record.header(header));
    boolean valid = value != null && !value.binary() && value.text().matches("\\d{1,18}");
    return valid ? Long.parseLong(value.text()) : absent;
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

  private long lookUp(TopicPartition partition, OffsetSpec spec) throws InterruptedException {
    return lookUp(List.of(partition), spec).get(partition).offset();
  }

  private Map<TopicPartition, Admin.OffsetAndTime> lookUp(
      List<TopicPartition> partitions, OffsetSpec spec) throws InterruptedException {
    return Calls.await(admin.listOffsets(partitions, spec));
  }
}
