package io.millrace.inspect;

import static io.millrace.common.DeadLetterNames.SUFFIX;
import static io.millrace.inspect.DeadLetterTopics.PROGRESS_GROUP;
import static java.util.Objects.requireNonNull;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.Admin.OffsetAndTime;
import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.message.CommitPartition;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.protocol.topic.ProcessedRanges;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;
import java.util.stream.LongStream;
import org.jspecify.annotations.Nullable;

/**
 * A snapshot of a dead-letter topic. A dead letter is <i>open</i> until it is redriven or purged.
 * It is then marked as processed in the offsets of an internal consumer group, so that repeated
 * commands skip it. Not thread-safe.
 */
public final class DeadLetters {

  /**
   * Limits the separate runs of closed dead letters in one partition. They are read back with one
   * request, whose response has at most this many ranges.
   */
  private static final int MAX_RANGES = ProcessedRanges.MAX_PER_MESSAGE;

  /** How long the claim of a {@link Marker} holds without being renewed. */
  private static final long CLAIM_MILLIS = 15_000;

  private static final int PREFETCH_RECORDS = 10_000;
  private static final long CHUNK_BYTES = 1 << 20;

  /**
   * Selects up to {@code maxRecords} records with one key, or with any key if it is null.
   *
   * @param maxDecodedBytes the heap that one record may take. A larger one ends the scan with an
   *     error.
   */
  public record Selection(@Nullable String keyOrNull, long maxRecords, long maxDecodedBytes) {
    public static final long ALL = Long.MAX_VALUE;

    public Selection(String keyOrNull, long maxRecords) {
      this(keyOrNull, maxRecords, Long.MAX_VALUE);
    }

    public boolean isAll() {
      return keyOrNull == null && maxRecords == ALL;
    }

    boolean matches(ConsumerRecord<byte[], byte[]> letter) {
      return keyOrNull == null
          || Arrays.equals(keyOrNull.getBytes(StandardCharsets.UTF_8), letter.key());
    }
  }

  private final MillraceClient client;
  private final Admin admin;
  private final Duration timeout;
  private final String topic;
  private final List<TopicPartition> partitions;
  private final Map<TopicPartition, Long> starts = new LinkedHashMap<>();
  private final Map<TopicPartition, Long> ends = new LinkedHashMap<>();
  private final Map<TopicPartition, CommittedOffset> marks = new LinkedHashMap<>();
  private final Marker marker;

  public DeadLetters(MillraceClient client, String topic, Duration timeout)
      throws InterruptedException {
    if (!topic.endsWith(SUFFIX)) {
      throw new IllegalArgumentException(
          "'%s' does not end in %s; 'dlq list' shows the dead-letter topics"
              .formatted(topic, SUFFIX));
    }
    this.client = client;
    this.admin = client.admin();
    this.timeout = timeout;
    this.topic = topic;
    this.marker = new Marker();
    partitions = Offsets.partitions(Calls.await(admin.describeTopic(topic), timeout));
    listOffsets(OffsetSpec.earliest(), starts);
    listOffsets(OffsetSpec.latest(), ends);
    marks.putAll(Calls.await(admin.committedOffsets(PROGRESS_GROUP, partitions), timeout));
  }

  private void listOffsets(OffsetSpec spec, Map<TopicPartition, Long> into)
      throws InterruptedException {
    Map<TopicPartition, OffsetAndTime> found =
        Calls.await(admin.listOffsets(partitions, spec), timeout);
    partitions.forEach(tp -> into.put(tp, requireNonNull(found.get(tp)).offset()));
  }

  public String topic() {
    return topic;
  }

  public List<TopicPartition> partitions() {
    return partitions;
  }

  /** Returns the number of records in the topic, including marked ones. */
  public long stored() {
    return partitions.stream().mapToLong(tp -> end(tp) - start(tp)).sum();
  }

  /** Returns the number of records that are neither redriven nor purged. */
  public long open() {
    return partitions.stream()
        .mapToLong(tp -> DeadLetterTopics.countOpen(start(tp), end(tp), marks.get(tp)))
        .sum();
  }

  private long start(TopicPartition partition) {
    return requireNonNull(starts.get(partition));
  }

  public long end(TopicPartition partition) {
    return requireNonNull(ends.get(partition));
  }

  /** Receives dead letters until it returns false. */
  public interface Visitor {
    boolean visit(ConsumerRecord<byte[], byte[]> letter) throws InterruptedException;

    /**
     * Adds the letters that it has accepted to the marker, unless {@link #visit} does. The offsets
     * that follow them hold no open record, and are marked only together with them.
     */
    default void flush() throws InterruptedException {}
  }

  /**
   * Visits the selected open records of this snapshot, in offset order in each partition. Tells the
   * {@link #marker} about the offsets between them that hold no open record.
   */
  public void forEachOpen(Selection selection, Visitor visitor) throws InterruptedException {
    long left = selection.maxRecords();
    Map<TopicPartition, Long> from = new LinkedHashMap<>();
    for (TopicPartition tp : partitions) {
      from.put(tp, DeadLetterTopics.firstOpen(start(tp), marks.get(tp)));
    }
    Map<TopicPartition, Long> next = new LinkedHashMap<>(from);
    try (var scanner =
        new RecordScanner(
            Batches.reader(client, PREFETCH_RECORDS, DataLossPolicy.FAIL), from, ends)) {
      for (var batch = scanner.next(timeout); batch != null; batch = scanner.next(timeout)) {
        TopicPartition tp = batch.topicPartition();
        long batchEnd = BatchHeader.nextOffset(ByteBuffer.wrap(batch.value()), 0);
        while (requireNonNull(next.get(tp)) < batchEnd) {
          var chunk = decodeOpen(batch, next.get(tp), selection);
          if (chunk.isEmpty()) {
            break;
          }
          for (var letter : chunk) {
            skip(tp, next.put(tp, letter.offset() + 1), letter.offset(), visitor);
            if (selection.matches(letter) && (!visitor.visit(letter) || --left == 0)) {
              return;
            }
          }
        }
      }
    }
    for (var rest : next.entrySet()) {
      skip(rest.getKey(), rest.getValue(), end(rest.getKey()), visitor);
    }
  }

  private void skip(TopicPartition tp, long first, long end, Visitor visitor)
      throws InterruptedException {
    if (first < end) {
      visitor.flush();
      marker.addGap(tp, first, end);
    }
  }

  /** Decodes about {@link #CHUNK_BYTES} of a batch's open records, from an offset on. */
  private List<ConsumerRecord<byte[], byte[]>> decodeOpen(
      ConsumerRecord<byte[], byte[]> batch, long from, Selection selection) {
    TopicPartition tp = batch.topicPartition();
    List<ConsumerRecord<byte[], byte[]>> chunk = new ArrayList<>();
    var chunkBytes = new AtomicLong();
    Batches.forEach(
        batch,
        end(tp),
        record -> {
          if (record.offset() < from || !isOpen(tp, record.offset())) {
            return true;
          }
          long bytes = Batches.decodedBytes(record);
          if (chunkBytes.addAndGet(bytes) > CHUNK_BYTES && !chunk.isEmpty()) {
            return false;
          }
          if (bytes > selection.maxDecodedBytes) {
            throw new MillraceException(
                ErrorCode.REJECTED,
                "offset %s of %s needs %s of memory, but the limit here is %s; use millrace dlq"
                    .formatted(
                        record.offset(),
                        Formats.partition(tp),
                        Formats.bytes(bytes),
                        Formats.bytes(selection.maxDecodedBytes)));
          }
          return chunk.add(Batches.decode(tp, record));
        });
    return chunk;
  }

  public boolean isOpen(TopicPartition partition, long offset) {
    CommittedOffset mark = marks.get(partition);
    return mark == null || !mark.isProcessed(offset);
  }

  /**
   * Collects redriven or purged records and marks them in batches.
   *
   * <p>Only one command may do so at a time. It claims the topic's first partition as a group
   * member would, and each {@link #store} renews that claim. After a crash, the next command takes
   * over with a higher epoch, which fences the first if it was only paused.
   */
  @SuppressWarnings("try") // Commands let an interrupt end them.
  public final class Marker implements AutoCloseable {
    private final Map<TopicPartition, List<ProcessedRange>> pending = new LinkedHashMap<>();
    private final ClusterOperations operations = ClusterOperations.of(client.admin());
    private long claimEpoch;

    /** Throws if another command is at work, and otherwise returns the latest claim's epoch. */
    public long requireUnclaimed() throws InterruptedException {
      TopicPartition first = partitions.get(0);
      var states = Calls.await(operations.groupOffsets(PROGRESS_GROUP, List.of(first)), timeout);
      OffsetFetchResult state = requireNonNull(states.get(first));
      if (!state.getHolder().isEmpty()
          && state.hasIdleMillis()
          && state.getIdleMillis() < CLAIM_MILLIS) {
        throw inUse();
      }
      return state.getFenceEpoch();
    }

    /** Begins to mark, and reads the marks again. Throws if another command is at work. */
    public Marker claim() throws InterruptedException {
      claimEpoch = requireUnclaimed() + 1;
      awaitUnlessFenced(operations.claim(PROGRESS_GROUP, partitions.get(0), claimEpoch));
      store();
      return this;
    }

    private void awaitUnlessFenced(CompletableFuture<?> call) throws InterruptedException {
      try {
        Calls.await(call, timeout);
      } catch (MillraceException e) {
        throw e.code() == ErrorCode.CLAIM_FENCED ? inUse() : e;
      }
    }

    private MillraceException inUse() {
      return new MillraceException(
          ErrorCode.GROUP_ACTIVE,
          "another redrive or purge is working on %s; wait until it has ended, or for %d s if it was killed"
              .formatted(topic, CLAIM_MILLIS / 1000));
    }

    /** Throws if marking the record would exceed the range limit. Call before acting on it. */
    public void checkCanMark(ConsumerRecord<byte[], byte[]> letter) {
      TopicPartition tp = letter.topicPartition();
      List<ProcessedRange> ranges = new ArrayList<>(pending.getOrDefault(tp, List.of()));
      append(ranges, letter.offset(), letter.offset() + 1);
      CommittedOffset mark = marks.get(tp);
      dropBelow(tp, ranges);
      if (ranges.size() + (mark == null ? 0 : mark.processedAbove().size()) > MAX_RANGES) {
        throw new MillraceException(
            ErrorCode.REJECTED,
            "more than %s separate ranges of %s would be marked out of order; redrive or purge the oldest ones first"
                .formatted(MAX_RANGES, Formats.partition(tp)));
      }
    }

    public void add(ConsumerRecord<byte[], byte[]> letter) {
      var ranges = pending.computeIfAbsent(letter.topicPartition(), tp -> new ArrayList<>());
      append(ranges, letter.offset(), letter.offset() + 1);
    }

    /**
     * Marks aborted offsets, which would otherwise count as open forever. They wait for the letter
     * before them to be marked, so that they use up no range.
     */
    private void addGap(TopicPartition tp, long first, long end) {
      List<ProcessedRange> ranges = pending.getOrDefault(tp, List.of());
      CommittedOffset mark = marks.get(tp);
      if (first == start(tp)
          || (mark != null && mark.isProcessed(first - 1))
          || (!ranges.isEmpty() && ranges.get(ranges.size() - 1).end() == first)) {
        append(pending.computeIfAbsent(tp, p -> new ArrayList<>()), first, end);
      }
    }

    private void append(List<ProcessedRange> ranges, long first, long end) {
      ProcessedRange last = ranges.isEmpty() ? null : ranges.get(ranges.size() - 1);
      if (last != null && last.end() == first) {
        ranges.set(ranges.size() - 1, new ProcessedRange(last.first(), end));
      } else {
        ranges.add(new ProcessedRange(first, end));
      }
    }

    /** Removes the ranges that adjoin the committed offset and returns the new committed offset. */
    private long dropBelow(TopicPartition tp, List<ProcessedRange> ranges) {
      long below = DeadLetterTopics.firstOpen(start(tp), marks.get(tp));
      while (!ranges.isEmpty() && ranges.get(0).first() <= below) {
        below = Math.max(below, ranges.remove(0).end());
      }
      return below;
    }

    /** Stores the marks, and renews the claim. */
    public void store() throws InterruptedException {
      store(false);
    }

    /** Stores the marks, and releases the claim. */
    @Override
    public void close() throws InterruptedException {
      store(true);
    }

    private void store(boolean release) throws InterruptedException {
      // The claimed partition comes last, so that a successor finds all marks.
      for (int i = partitions.size() - 1; i >= 0; i--) {
        TopicPartition tp = partitions.get(i);
        List<ProcessedRange> ranges = new ArrayList<>(pending.getOrDefault(tp, List.of()));
        var commit = CommitPartition.newBuilder().setOffset(dropBelow(tp, ranges));
        ranges.forEach(
            each -> commit.addProcessedBuilder().setFirst(each.first()).setEnd(each.end()));
        if (i == 0) {
          commit.setClaimEpoch(claimEpoch).setRelease(release);
        }
        if (i == 0 || pending.containsKey(tp)) {
          awaitUnlessFenced(operations.commit(PROGRESS_GROUP, tp, commit.build()));
        }
      }
      marks.putAll(Calls.await(admin.committedOffsets(PROGRESS_GROUP, partitions), timeout));
      pending.forEach((tp, ranges) -> requireMarked(tp, ranges, marks.get(tp)));
      pending.clear();
    }
  }

  /** Verifies a commit. A broker that is out of group memory drops ranges without an error. */
  static void requireMarked(
      TopicPartition tp, List<ProcessedRange> ranges, @Nullable CommittedOffset markOrNull) {
    long lost =
        ranges.stream()
            .flatMapToLong(range -> LongStream.range(range.first(), range.end()))
            .filter(offset -> markOrNull == null || !markOrNull.isProcessed(offset))
            .count();
    if (lost > 0) {
      throw new MillraceException(
          ErrorCode.REJECTED,
          Formats.count(lost, "dead letter")
              + " of "
              + Formats.partition(tp)
              + " could not be marked and would be redriven again: the broker has no memory"
              + " left for out-of-order ranges; redrive or purge the oldest ones first");
    }
  }

  public Marker marker() {
    return marker;
  }
}
