package io.millrace.tools.fault;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Prefetch;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.Calls;
import io.millrace.inspect.Offsets;
import io.millrace.tools.cli.Threads;
import io.millrace.tools.cli.Waits;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.function.BooleanSupplier;
import java.util.function.Supplier;

/**
 * Reads a workload's records on a background thread and reports them to a {@link LoadVerifier}. It
 * can run during the workload or after it. One thread controls it.
 */
public final class ReadBack implements AutoCloseable {
  private static final Duration POLL_TIMEOUT = Duration.ofMillis(200);
  private static final ReaderConfig CONFIG =
      ReaderConfig.builder().prefetch(Prefetch.of(20_000).withMaxPollRecords(2_000)).build();

  /** Receives each record after it was verified. */
  public interface Listener {
    void onRecord(ConsumerRecord<byte[], byte[]> record) throws IOException;
  }

  private final Reader<byte[], byte[]> reader;
  private final Supplier<Map<TopicPartition, Long>> highWatermarks;
  private final LoadRecords records;
  private final LoadVerifier verifier;
  private final Map<TopicPartition, Long> startOffsets;
  private Future<Void> task;
  private volatile boolean finishing;
  private volatile boolean closed;

  /** Notes the current end of the topic as the start. Call it before sending any record. */
  public static ReadBack open(
      MillraceClient client, TopicDescription topic, LoadRecords records, LoadVerifier verifier) {
    return new ReadBack(
        client.reader(CONFIG),
        () -> Offsets.list(client, Offsets.partitions(topic), OffsetSpec.latest()),
        records,
        verifier);
  }

  ReadBack(
      Reader<byte[], byte[]> reader,
      Supplier<Map<TopicPartition, Long>> highWatermarks,
      LoadRecords records,
      LoadVerifier verifier) {
    this.reader = reader;
    this.highWatermarks = highWatermarks;
    this.records = records;
    this.verifier = verifier;
    this.startOffsets = highWatermarks.get();
    startOffsets.forEach((partition, offset) -> verifier.startsAt(partition.partition(), offset));
  }

  public void start(Listener listener) {
    reader.assign(startOffsets.keySet());
    startOffsets.forEach(reader::seek);
    task = Threads.start("millrace-read-back", () -> readAll(listener));
  }

  private Void readAll(Listener listener) throws IOException {
    Map<TopicPartition, Long> endOffsets = null;
    while (!closed && (endOffsets == null || !markFinished(endOffsets))) {
      try {
        for (var record : reader.poll(POLL_TIMEOUT)) {
          records.verify(record, verifier);
          listener.onRecord(record);
        }
        if (finishing && endOffsets == null) {
          endOffsets = highWatermarks.get();
        }
      } catch (MillraceException e) {
        // No records are deleted during a run, so a permanent error means that data is missing.
        if (!e.retriable() && !closed) {
          verifier.unreadable(e.getMessage());
          break;
        }
      }
    }
    return null;
  }

  /** Reports the fully read partitions to the verifier. Returns whether all are fully read. */
  private boolean markFinished(Map<TopicPartition, Long> endOffsets) {
    List<Integer> finished =
        endOffsets.entrySet().stream()
            .filter(end -> verifier.nextOffset(end.getKey().partition()) >= end.getValue())
            .map(end -> end.getKey().partition())
            .toList();
    finished.forEach(verifier::readToEnd);
    return finished.size() == endOffsets.size();
  }

  boolean isDone() {
    return task != null && task.isDone();
  }

  /**
   * Reads up to the current high watermarks. Call it after the workload has finished. On timeout or
   * cancellation, the verifier's result stays incomplete.
   */
  public void finish(Duration timeout, BooleanSupplier cancelled) throws InterruptedException {
    finishing = true;
    Waits.until(timeout, () -> isDone() || cancelled.getAsBoolean());
    if (isDone()) {
      Calls.await(task, Duration.ZERO);
    }
  }

  @Override
  public void close() {
    closed = true;
    reader.close();
  }
}
