package io.millrace.http.console;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.Reader;
import io.millrace.client.internal.produce.Murmur2;
import io.millrace.client.internal.util.Deadline;
import io.millrace.common.FailureHeaderNames;
import io.millrace.common.TopicPartition;
import io.millrace.http.server.HttpException;
import io.millrace.http.server.Request;
import io.millrace.inspect.Batches;
import io.millrace.inspect.DeadLetterTopics;
import io.millrace.inspect.LastRecords;
import io.millrace.inspect.Offsets;
import io.millrace.inspect.RecordScanner;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.RecordCursor;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Deque;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import java.util.zip.CRC32;
import org.jspecify.annotations.Nullable;

/**
 * Reads pages of records, searches them and counts dead letters. Batches are fetched to the
 * broker's heap, so only one request reads at a time and keeps only a {@link Preview} or a {@link
 * Chunk} of each record. Thread-safe.
 */
final class RecordApi {

  /** The displayed length of a key or header, and the longest search term. */
  static final int MAX_FIELD_BYTES = 512;

  /** One request searches this many records, or for {@link #SEARCH_MILLIS} if that ends sooner. */
  private static final int SEARCH_RECORDS = 100_000;

  private static final long SEARCH_MILLIS = 500;

  /** A response stays on the heap until the browser has read it, so a record comes in parts. */
  private static final int CHUNK_BYTES = 512 << 10;

  private static final int PAGE_RECORDS = 10;
  private static final int MAX_VALUE_BYTES = 4096;
  private static final int MAX_HEADERS = 32;
  private static final int MAX_STACK_BYTES = 4 * FailureHeaders.MAX_STACK_CHARS;

  /**
   * Records of a partition or a topic, oldest first. A <i>cursor</i> is one offset for each
   * partition, joined by dots.
   *
   * @param start the cursor at the log start
   * @param end the cursor at which the page had to end
   * @param heldBack whether readers must stop below the end that the request asked for
   * @param older the cursor at which the previous page ends, or null
   * @param newer the cursor at which the next page starts, or null
   */
  record Page(
      List<Row> records,
      String start,
      String end,
      boolean heldBack,
      @Nullable String older,
      @Nullable String newer) {}

  /** One step of a search, which continues at {@code to} unless that is {@code end}. */
  record Search(List<Row> records, long from, long to, long end) {}

  /** A part of a record's encoded key, value and headers, which have {@code size} bytes in all. */
  record Chunk(String base64, int size) {}

  record Job(Row record, QueueAdmin.RecordState state, int attempts, @Nullable Long untilMillis) {}

  record Row(
      int partition,
      long offset,
      long timestampMillis,
      @Nullable Preview key,
      @Nullable Preview value,
      List<Field> headers,
      int headerCount,
      @Nullable Origin failure) {}

  record Field(@Nullable Preview name, @Nullable Preview value) {}

  /** The origin of a dead letter. */
  record Origin(
      String topic,
      int partition,
      long offset,
      int attempts,
      @Nullable Preview reason,
      @Nullable Preview stack) {}

  /** The records from {@code firstOpen} on are open, except for those in {@code closed}. */
  record DeadLetters(
      String topic,
      int partition,
      long stored,
      long open,
      long firstOpen,
      List<ProcessedRange> closed) {}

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

  /**
   * Reads a page of a topic, or of its {@code partition}. The page starts at the cursor {@code
   * offset} or at {@code time}. Without them, or beyond the last record, it ends at the cursor
   * {@code end} or with the log. The partitions in {@code skip} are left out, so that one without a
   * leader does not hide the others.
   */
  Page page(Request request) throws InterruptedException {
    String topic = request.text("topic");
    List<TopicPartition> all =
        request.has("partition")
            ? List.of(new TopicPartition(topic, (int) request.number("partition", 9)))
            : Offsets.partitions(Calls.await(admin.describeTopic(topic)));
    List<String> skip = List.of(request.parameters().getOrDefault("skip", "").split("\\."));
    var partitions =
        all.stream().filter(each -> !skip.contains(Integer.toString(each.partition()))).toList();
    var starts = Offsets.list(client, partitions, OffsetSpec.earliest());
    var latest = Offsets.list(client, partitions, OffsetSpec.latest());
    var wantedEnds = parseCursor(request, "end", all, latest);
    var ends = clamp(wantedEnds, starts, latest);
    var from =
        request.has("offset") || request.has("time")
            ? requestedStart(request, all, starts, ends)
            : ends;
    if (from.equals(ends)) {
      from = lastPage(starts, ends);
    }
    List<Row> rows = List.of();
    for (TopicPartition partition : partitions) {
      long first = requireNonNull(from.get(partition));
      long end = requireNonNull(ends.get(partition));
      rows = mergeByTime(rows, read(partition, first, end));
    }
    var next = new HashMap<>(from);
    rows.forEach(row -> next.put(new TopicPartition(topic, row.partition), row.offset + 1));
    if (rows.size() < PAGE_RECORDS) {
      next.putAll(ends);
    }
    return new Page(
        rows,
        cursor(all, starts),
        cursor(all, ends),
        partitions.stream()
            .anyMatch(
                each -> requireNonNull(latest.get(each)) < requireNonNull(wantedEnds.get(each))),
        from.equals(starts) ? null : cursor(all, from),
        next.equals(latest) ? null : cursor(all, next));
  }

  private Map<TopicPartition, Long> requestedStart(
      Request request,
      List<TopicPartition> all,
      Map<TopicPartition, Long> starts,
      Map<TopicPartition, Long> ends) {
    if (request.has("offset") && request.has("time")) {
      throw new HttpException(400, "Both an offset and a time are given. Clear one of them");
    }
    var wanted =
        request.has("time")
            ? Offsets.list(
                client, List.copyOf(starts.keySet()), OffsetSpec.atTime(request.number("time", 18)))
            : parseCursor(request, "offset", all, starts);
    return clamp(wanted, starts, ends);
  }

  /**
   * Takes the offsets that the cursor lacks from {@code defaults}, and has only their partitions.
   */
  private static Map<TopicPartition, Long> parseCursor(
      Request request, String name, List<TopicPartition> all, Map<TopicPartition, Long> defaults) {
    Map<TopicPartition, Long> offsets = new HashMap<>(defaults);
    String[] parts = request.parameters().getOrDefault(name, "").split("\\.");
    for (int i = 0; i < Math.min(parts.length, all.size()); i++) {
      if (!parts[i].matches("\\d{0,18}")) {
        throw new HttpException(400, "An offset has up to 18 digits, unlike '" + parts[i] + "'");
      }
      if (!parts[i].isEmpty()) {
        offsets.replace(all.get(i), Long.valueOf(parts[i]));
      }
    }
    return offsets;
  }

  private static String cursor(List<TopicPartition> all, Map<TopicPartition, Long> offsets) {
    return all.stream()
        .map(each -> Objects.toString(offsets.get(each), ""))
        .collect(Collectors.joining("."));
  }

  private static Map<TopicPartition, Long> clamp(
      Map<TopicPartition, Long> offsets,
      Map<TopicPartition, Long> low,
      Map<TopicPartition, Long> high) {
    Map<TopicPartition, Long> clamped = new HashMap<>(offsets);
    clamped.replaceAll(
        (each, offset) ->
            Math.max(
                requireNonNull(low.get(each)), Math.min(offset, requireNonNull(high.get(each)))));
    return clamped;
  }

  /** Returns the first page of both lists. Each keeps its order, even against its timestamps. */
  private static List<Row> mergeByTime(List<Row> one, List<Row> other) {
    Deque<Row> left = new ArrayDeque<>(one);
    Deque<Row> right = new ArrayDeque<>(other);
    List<Row> page = new ArrayList<>();
    while (page.size() < Math.min(PAGE_RECORDS, one.size() + other.size())) {
      boolean leftIsNext =
          right.isEmpty()
              || (!left.isEmpty() && left.peek().timestampMillis <= right.peek().timestampMillis);
      page.add((leftIsNext ? left : right).remove());
    }
    return page;
  }

  private Map<TopicPartition, Long> lastPage(
      Map<TopicPartition, Long> starts, Map<TopicPartition, Long> ends)
      throws InterruptedException {
    acquireTurn();
    try {
      return LastRecords.find(client, starts, ends, PAGE_RECORDS, Calls.TIMEOUT);
    } finally {
      reading.release();
    }
  }

  /** Returns the record at {@code offset}, from its byte {@code from} on. */
  Chunk content(TopicPartition partition, Request request) throws InterruptedException {
    long offset = request.number("offset", 18);
    int from = (int) request.number("from", 9);
    long end =
        requireNonNull(
            Offsets.list(client, List.of(partition), OffsetSpec.latest()).get(partition));
    List<Chunk> found =
        read(partition, offset, Math.min(offset + 1, end), record -> chunk(record.content(), from));
    if (found.isEmpty()) {
      throw new HttpException(
          404,
          "%s has no record at offset %s. It may have been deleted".formatted(partition, offset));
    }
    return found.get(0);
  }

  private static Chunk chunk(ByteBuffer content, int from) {
    byte[] part = new byte[Math.min(content.position(from).remaining(), CHUNK_BYTES)];
    content.get(part);
    return new Chunk(Base64.getEncoder().encodeToString(part), content.limit());
  }

  /**
   * Returns the partitions that producers choose for a key by default, starting with the current
   * choice of Java clients. The key had others before the topic grew, and librdkafka uses CRC-32.
   */
  List<Integer> keyPartitions(Request request, MetadataState metadata) throws InterruptedException {
    byte[] key = RecordFilter.key(request.text("key"), request.has("hex")).array();
    // The user's client describes the topic first, which checks the permission.
    TopicDescription topic = Calls.await(admin.describeTopic(request.text("topic")));
    TopicEntry entry = metadata.topic(topic.id());
    List<Integer> counts = new ArrayList<>(entry == null ? List.of() : entry.previousCounts());
    counts.add(0, topic.partitions().size());
    var crc = new CRC32();
    crc.update(key);
    return Stream.concat(
            counts.stream().map(count -> Murmur2.partition(key, count)),
            counts.stream().map(count -> (int) (crc.getValue() % count)))
        .distinct()
        .toList();
  }

  /** Searches from {@code offset}, {@code time} or the log start; see {@link RecordFilter#of}. */
  Search search(TopicPartition partition, Request request) throws InterruptedException {
    RecordFilter filter = RecordFilter.of(request);
    var one = List.of(partition);
    var starts = Offsets.list(client, one, OffsetSpec.earliest());
    var ends = Offsets.list(client, one, OffsetSpec.latest());
    long from = requireNonNull(requestedStart(request, one, starts, ends).get(partition));

    // Readers take turns, so a user with one search at a time delays the others by one search.
    if (!searching.tryAcquire(Calls.TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)) {
      throw new HttpException(503, "You can run one search at a time. Retry when it has ended");
    }
    try {
      return scan(partition, filter, from, requireNonNull(ends.get(partition)));
    } finally {
      searching.release();
    }
  }

  /**
   * Scans forward until it has a page of matches, reaches {@code end} or has used up its limits.
   */
  private Search scan(TopicPartition partition, RecordFilter filter, long from, long end)
      throws InterruptedException {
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
        read += addRows(batch, to, filter, rows);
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
      return new Search(rows, from, to, end);
    } finally {
      reading.release();
    }
  }

  /** Returns a queue's oldest waiting jobs. Fails unless every partition responds. */
  List<Job> waiting(String name) throws InterruptedException {
    QueueAdmin.Description queue = Calls.await(admin.queues().peek(name, PAGE_RECORDS));
    if (!queue.errors().isEmpty()) {
      throw new HttpException(503, "The waiting jobs are unknown: " + queue.errors().get(0));
    }
    List<Job> jobs = new ArrayList<>();
    for (QueueAdmin.WaitingRecord waiting : queue.waiting()) {
      QueueAdmin.RecordStatus status = waiting.status();
      var partition = new TopicPartition(queue.spec().topic(), waiting.partition());
      Long until = status.until().map(Instant::toEpochMilli).orElse(null);
      for (Row row : read(partition, status.offset(), status.offset() + 1)) {
        jobs.add(new Job(row, status.state(), status.attempts(), until));
      }
    }
    return jobs;
  }

  private List<Row> read(TopicPartition partition, long from, long end)
      throws InterruptedException {
    return read(partition, from, end, record -> row(partition.partition(), record));
  }

  private <T> List<T> read(
      TopicPartition partition, long from, long end, Function<RecordCursor, T> view)
      throws InterruptedException {
    if (from >= end) {
      return List.of();
    }
    acquireTurn();
    try (var scanner =
        new RecordScanner(
            newReader(PAGE_RECORDS), Map.of(partition, from), Map.of(partition, end))) {
      List<T> rows = new ArrayList<>();
      for (var batch = scanner.next(Calls.TIMEOUT); batch != null; ) {
        Batches.forEach(
            batch, end, record -> rows.add(view.apply(record)) && rows.size() < PAGE_RECORDS);
        batch = rows.size() < PAGE_RECORDS ? scanner.next(Calls.TIMEOUT) : null;
      }
      return rows;
    } finally {
      reading.release();
    }
  }

  /** Adds a batch's matches below {@code end} until the page is full. Returns the records read. */
  private static int addRows(
      ConsumerRecord<byte[], byte[]> batch,
      long end,
      Predicate<RecordCursor> filter,
      List<Row> rows) {
    return Batches.forEach(
        batch,
        end,
        record -> {
          if (filter.test(record)) {
            rows.add(row(batch.partition(), record));
          }
          return rows.size() < PAGE_RECORDS;
        });
  }

  private void acquireTurn() throws InterruptedException {
    if (!reading.tryAcquire(Calls.TIMEOUT.toMillis(), TimeUnit.MILLISECONDS)) {
      throw new HttpException(503, "The console is busy reading other records");
    }
  }

  private Reader<byte[], byte[]> newReader(int records) {
    return Batches.reader(client, records, DataLossPolicy.SKIP);
  }

  private static Row row(int partition, RecordCursor record) {
    List<Field> headers = new ArrayList<>();
    for (var each = record.headers(); headers.size() < MAX_HEADERS && each.next(); ) {
      headers.add(new Field(preview(each.name()), preview(each.value())));
    }
    return new Row(
        partition,
        record.offset(),
        record.timestamp(),
        preview(record.key()),
        Preview.of(record.value(), MAX_VALUE_BYTES),
        headers,
        record.headerCount(),
        failure(record));
  }

  private static @Nullable Preview preview(@Nullable ByteBuffer field) {
    return Preview.of(field, MAX_FIELD_BYTES);
  }

  /** Returns null unless the record is a dead letter. */
  private static @Nullable Origin failure(RecordCursor record) {
    Preview topic = preview(record.header(FailureHeaderNames.ORIGIN_TOPIC));
    if (topic == null) {
      return null;
    }
    return new Origin(
        topic.text(),
        (int) number(record, FailureHeaderNames.ORIGIN_PARTITION, -1),
        number(record, FailureHeaderNames.ORIGIN_OFFSET, -1),
        (int) number(record, FailureHeaderNames.ATTEMPTS, 0),
        Preview.of(record.header(FailureHeaderNames.REASON), MAX_STACK_BYTES),
        Preview.of(record.header(FailureHeaderNames.STACK), MAX_STACK_BYTES));
  }

  private static long number(RecordCursor record, String header, long absent) {
    Preview value = preview(record.header(header));
    boolean valid = value != null && !value.binary() && value.text().matches("\\d{1,18}");
    return valid ? Long.parseLong(requireNonNull(value).text()) : absent;
  }

  /** Lists the partitions of dead-letter topics that contain records. */
  List<DeadLetters> deadLetters() throws InterruptedException {
    List<TopicPartition> partitions = deadLetterPartitions();
    var marks = Calls.await(admin.committedOffsets(DeadLetterTopics.PROGRESS_GROUP, partitions));
    var starts = Offsets.list(client, partitions, OffsetSpec.earliest());
    var ends = Offsets.list(client, partitions, OffsetSpec.latest());
    List<DeadLetters> rows = new ArrayList<>();
    for (TopicPartition each : partitions) {
      long start = requireNonNull(starts.get(each));
      long end = requireNonNull(ends.get(each));
      if (end > start) {
        CommittedOffset mark = marks.get(each);
        rows.add(
            new DeadLetters(
                each.topic(),
                each.partition(),
                end - start,
                DeadLetterTopics.countOpen(start, end, mark),
                DeadLetterTopics.firstOpen(start, mark),
                mark == null ? List.of() : mark.processedAbove()));
      }
    }
    return rows;
  }

  private List<TopicPartition> deadLetterPartitions() throws InterruptedException {
    List<TopicPartition> partitions = new ArrayList<>();
    for (String topic : Calls.await(DeadLetterTopics.list(admin))) {
      partitions.addAll(Offsets.partitions(Calls.await(admin.describeTopic(topic))));
    }
    return partitions;
  }
}
