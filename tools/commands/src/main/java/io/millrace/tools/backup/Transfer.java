package io.millrace.tools.backup;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.Formats;
import io.millrace.inspect.RecordScanner;
import io.millrace.protocol.batch.RecordView;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.PartitionName;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Stopwatch;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Future;

/** The two ends of one backup or restore, and how much it has copied. Not thread-safe. */
final class Transfer {

  final MillraceClient client;
  final BackupDirectory directory;
  final Duration timeout;
  final Progress progress;

  private final Stopwatch stopwatch = Stopwatch.start();
  private long records;
  private long bytes;

  Transfer(MillraceClient client, BackupDirectory directory, Duration timeout, Progress progress) {
    this.client = client;
    this.directory = directory;
    this.timeout = timeout;
    this.progress = progress;
  }

  <T> T await(Future<T> call) throws InterruptedException {
    return Calls.await(call, timeout);
  }

  long offset(TopicPartition partition, OffsetSpec spec) throws InterruptedException {
    return await(client.admin().listOffsets(List.of(partition), spec)).get(partition).offset();
  }

  /** Returns whether the cluster has a record other than the expected one at this offset. */
  boolean differs(TopicPartition partition, long offset, RecordView expected) {
    try (var scanner = RecordScanner.at(client, partition, offset)) {
      var record = scanner.next(timeout);
      return record != null && !RecordBatches.view(record, expected.offset()).equals(expected);
    }
  }

  /** Counts a copied record, and shows the progress from time to time. */
  void count(TopicPartition partition, long offset, long end, byte[] key, byte[] value) {
    records++;
    bytes += (key == null ? 0 : key.length) + (value == null ? 0 : value.length);
    if (progress.due()) {
      progress.show(
          "%s at offset %,d of %,d; %s so far, %s/s",
          PartitionName.of(partition),
          offset,
          end,
          Formats.bytes(bytes),
          Formats.bytes(stopwatch.rate(bytes)));
    }
  }

  /** Adds the totals to a command's result. */
  void report(Map<String, Object> fields) {
    progress.clear();
    fields.put("copiedRecords", records);
    fields.put("copiedBytes", bytes);
    fields.put("elapsedMillis", stopwatch.nanos() / 1_000_000);
  }
}
