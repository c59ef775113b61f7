package io.millrace.client.internal.view;

import static java.util.Objects.requireNonNull;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.errors.UnknownTopicException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.fetch.ReaderImpl;
import io.millrace.client.internal.metadata.TopicView;
import io.millrace.client.internal.util.Futures;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.view.TableViewConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.ListOffsetsResult;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Reads a topic from its start into a {@link Table}, and finds out how current that is.
 *
 * <p>A <em>check</em> asks all leaders for their high watermarks. When the table has reached them,
 * it has everything that was acknowledged before the check began. The last stable offset would not
 * do:
 *
 * <pre>
 *   offset 7    part of an open transaction    last stable offset = 7
 *   offset 8    tea=4, acknowledged            high watermark = 9
 * </pre>
 *
 * <p>Only the view's thread calls {@link #poll}. Any thread may read the progress.
 */
final class Replay {

  /** A poll does not return for aborted records, so the positions are looked at this often. */
  static final Duration POLL = Duration.ofMillis(100);

  final Table table;

  private final ClientContext context;
  private final ReaderImpl<byte[], byte[]> reader;
  private final Map<Integer, ListOffsetsResult> knownEnds = new HashMap<>();
  private volatile TopicView topic;
  private @Nullable CompletableFuture<Map<TopicPartition, ListOffsetsResult>> check;
  private long checkNanos;
  private long nextCheckNanos;

  /** For each partition, the offset below which all records are applied. */
  private volatile long[] applied = {};

  /** When the last completed check began, in {@link Ticks}, or -1 while loading. */
  private volatile long currentAsOf = -1;

  Replay(
      ClientContext context,
      TableViewConfig config,
      ReaderImpl<byte[], byte[]> reader,
      TopicView topic) {
    this.context = context;
    this.reader = reader;
    this.topic = topic;
    this.table = new Table(config, this::generation);
  }

  long currentAsOf() {
    return currentAsOf;
  }

  boolean hasApplied(int partition, long offset) {
    long[] offsets = applied;
    return partition < offsets.length && offset < offsets[partition];
  }

  /** Returns false if the client knows that the topic was deleted. */
  boolean isOf(@Nullable TopicView current) {
    return current != null && current.id().equals(topic.id());
  }

  /**
   * Applies the next records, and passes on those that changed the table.
   *
   * @param wantedNanos the time as of which the table should be current, in {@link Ticks}
   * @throws MillraceException if this replay cannot continue
   */
  void poll(long wantedNanos, Consumer<ConsumerRecord<byte[], byte[]>> onChange) {
    if (check == null
        && Ticks.now() >= nextCheckNanos
        && (currentAsOf < 0 || currentAsOf < wantedNanos)) {
      checkNanos = Ticks.now();
      check = context.offsets().highWatermarks(reader.assignment(), context.newDeadline());
      check.thenRun(reader::wakeup);
    }
    List<ConsumerRecord<byte[], byte[]>> records = reader.poll(POLL);
    long[] positions = reader.positions();
    TopicView current = context.metadata().view().topic(topic.name());
    if (!isOf(current)) {
      throw deleted();
    }
    topic = requireNonNull(current);
    checkForMissedTombstones(records.size(), positions);
    for (var record : records) {
      if (record.key() != null
          && FailureHeaders.isAddressedTo(
              "", record.topic(), record.key(), record.value(), record.storedHeaders())
          && table.apply(record)) {
        onChange.accept(record);
      }
    }
    applied = positions;
    if (check != null && check.isDone()) {
      finishCheck(check);
    }
  }

  /**
   * Compaction leaves a gap in the offsets, but no error. The gap can have held a tombstone only if
   * the table was last current longer ago than tombstones are kept.
   */
  private void checkForMissedTombstones(int records, long[] positions) {
    long ageMillis = TimeUnit.NANOSECONDS.toMillis(Ticks.now() - currentAsOf);
    if (currentAsOf >= 0
        && ageMillis > topic.tombstoneRetentionMillis()
        && Arrays.stream(positions).sum() > Arrays.stream(applied).sum() + records) {
      throw new MillraceException(
          ErrorCode.OFFSET_OUT_OF_RANGE,
          "it was last current %d ms ago, and compaction keeps tombstones only for %d ms"
              .formatted(ageMillis, topic.tombstoneRetentionMillis()));
    }
  }

  private void finishCheck(CompletableFuture<Map<TopicPartition, ListOffsetsResult>> done) {
    var ends = awaitEnds(done).values();
    if (ends.isEmpty()) {
      check = null;
    } else if (ends.stream().allMatch(end -> end.getOffset() <= applied[end.getPartition()])) {
      check = null;
      // A barrier reveals partitions that the reader did not have when the check began.
      if (ends.stream().allMatch(end -> countAt(end, Long.MAX_VALUE) <= ends.size())) {
        currentAsOf = checkNanos;
        table.dropTombstonesBefore(checkNanos);
      } else {
        context.metadata().refreshSoon();
        nextCheckNanos = Ticks.now() + POLL.toNanos();
      }
    }
  }

  /** Returns an empty map after a timeout, so that the caller asks again. */
  private Map<TopicPartition, ListOffsetsResult> awaitEnds(
      CompletableFuture<Map<TopicPartition, ListOffsetsResult>> lookup) {
    try {
      var ends = Futures.await(lookup);
      for (ListOffsetsResult end : ends.values()) {
        if (!end.getTopicId().equals(topic.id())) {
          throw deleted();
        }
        knownEnds.merge(
            end.getPartition(), end, (old, now) -> old.getOffset() > now.getOffset() ? old : now);
      }
      return ends;
    } catch (MillraceException e) {
      if (!e.retriable()) {
        throw e;
      }
      return Map.of();
    }
  }

  private UnknownTopicException deleted() {
    return new UnknownTopicException(topic.name(), "the topic was deleted");
  }

  /** See {@link Table}. A compacted topic grows only while it is empty, so its keys never move. */
  private int generation(ConsumerRecord<?, ?> record) {
    if (topic.requiresKeys()) {
      return 0;
    }
    // Only a lookup that has seen the record is sure to have all barriers before it.
    ListOffsetsResult end;
    while ((end = knownEnds.get(record.partition())) == null
        || end.getOffset() <= record.offset()) {
      reader.checkOpen();
      var partition = List.of(record.topicPartition());
      var ends = awaitEnds(context.offsets().highWatermarks(partition, context.newDeadline()));
      if (ends.values().stream().anyMatch(found -> found.getOffset() <= record.offset())) {
        throw new MillraceException(ErrorCode.LOG_TRUNCATED, partition + " has lost records");
      }
    }
    return countAt(end, record.offset());
  }

  /** Returns the partition count of the last barrier before a record, or 0. */
  private static int countAt(ListOffsetsResult end, long offset) {
    return end.getBarriersMap().entrySet().stream()
        .filter(barrier -> barrier.getValue() <= offset)
        .mapToInt(Map.Entry::getKey)
        .max()
        .orElse(0);
  }
}
