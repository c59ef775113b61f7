package io.millrace.inspect;

import static java.util.Objects.requireNonNull;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Map;

/**
 * Reads fixed offset ranges record by record, in offset order within each partition. The scan ends
 * even while producers keep writing. Not thread-safe.
 */
public final class RecordScanner implements AutoCloseable {

  private static final int MAX_PREFETCH = 10_000;

  /**
   * Skipping deleted or aborted records can end a range without ending a poll, so polls are kept
   * short.
   */
  private static final Duration POLL_TIMEOUT = Duration.ofMillis(200);

  private final Reader<byte[], byte[]> reader;
  private final Map<TopicPartition, Long> ends;
  private final Deque<ConsumerRecord<byte[], byte[]>> polled = new ArrayDeque<>();

  /**
   * Starts a scan.
   *
   * @param starts the first offset of each partition to scan
   * @param ends the exclusive end offset of each of these partitions
   */
  public RecordScanner(
      MillraceClient client,
      Map<TopicPartition, Long> starts,
      Map<TopicPartition, Long> ends,
      DataLossPolicy onDataLoss) {
    this(client.reader(config(starts, ends, onDataLoss)), starts, ends);
  }

  /** Starts a scan with a new reader, which the scanner closes. */
  public RecordScanner(
      Reader<byte[], byte[]> reader,
      Map<TopicPartition, Long> starts,
      Map<TopicPartition, Long> ends) {
    this.reader = reader;
    this.ends = ends;
    reader.assign(starts.keySet());
    starts.forEach(reader::seek);
    unassignFinished();
  }

  private static ReaderConfig config(
      Map<TopicPartition, Long> starts, Map<TopicPartition, Long> ends, DataLossPolicy onDataLoss) {
    long total =
        starts.keySet().stream()
            .mapToLong(tp -> requireNonNull(ends.get(tp)) - requireNonNull(starts.get(tp)))
            .sum();
    int prefetch = (int) Math.max(1, Math.min(total, MAX_PREFETCH));
    return ReaderConfig.builder().prefetch(prefetch).dataLossPolicy(onDataLoss).build();
  }

  /** Scans a single offset. The scan is empty if the record is deleted or aborted. */
  public static RecordScanner at(MillraceClient client, TopicPartition tp, long offset) {
    return new RecordScanner(
        client, Map.of(tp, offset), Map.of(tp, offset + 1), DataLossPolicy.SKIP);
  }

  /**
   * Returns the next record, or null at the end of the scan.
   *
   * @throws MillraceException if no record arrives in time
   */
  public ConsumerRecord<byte[], byte[]> next(Duration timeout) {
    ConsumerRecord<byte[], byte[]> record = poll(timeout);
    if (record == null && !isDone()) {
      throw new MillraceException(
          ErrorCode.NOT_READY,
          "no record arrived within " + Formats.duration(timeout) + ": " + reader.health());
    }
    return record;
  }

  /** Like {@link #next}, but also returns null after the timeout or an interrupt. */
  public ConsumerRecord<byte[], byte[]> poll(Duration timeout) {
    long start = System.nanoTime();
    while (polled.isEmpty()
        && !isDone()
        && System.nanoTime() - start < timeout.toNanos()
        && !Thread.currentThread().isInterrupted()) {
      polled.addAll(reader.poll(POLL_TIMEOUT));
      polled.removeIf(
          record -> record.offset() >= requireNonNull(ends.get(record.topicPartition())));
      unassignFinished();
    }
    return polled.poll();
  }

  /** Returns true once all records have been returned. */
  public boolean isDone() {
    return polled.isEmpty() && reader.assignment().isEmpty();
  }

  private void unassignFinished() {
    reader.assign(
        reader.assignment().stream()
            .filter(tp -> reader.position(tp) < requireNonNull(ends.get(tp)))
            .toList());
  }

  @Override
  public void close() {
    reader.close();
  }
}
