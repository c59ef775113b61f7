package io.millrace.tools.backup;

import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.Reader;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.ClusterOperations;
import io.millrace.inspect.Formats;
import io.millrace.inspect.RecordScanner;
import io.millrace.protocol.batch.RecordView;
import io.millrace.tools.backup.BackupDirectory.RecordFile;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.PartitionName;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;

/**
 * Copies the committed records of one partition that the backup lacks.
 *
 * <p>Compaction removes records from the middle of the log, which leaves a gap in the offsets. Two
 * rules keep it from changing the restored state:
 *
 * <pre>
 * run 1        copies k=1
 * producer     deletes k; a day later, compaction removes the value and the tombstone
 * run 2        would keep k=1 for good, so at a gap it starts again in a new generation
 *
 * run 1        is to copy offsets 0 to 99, and k=1 is at offset 90
 * producer     writes k=2 at offset 100; compaction removes offset 90
 * run 1        would have no value for k, so after a gap it copies the newer records too
 * </pre>
 */
final class PartitionBackup {

  /** A file is held in memory, and an interrupted run loses at most one. */
  private static final int FILE_BYTES = 16 << 20;

  /** Aborted records leave gaps too, so a pass without any may never come. */
  private static final int MAX_EXTRA_PASSES = 10;

  private static final long POLL_MILLIS = 200;

  private static final ReaderConfig READER =
      ReaderConfig.builder().prefetch(10_000).dataLossPolicy(DataLossPolicy.SKIP).build();

  private final Transfer transfer;
  private final TopicDescription topic;
  private final TopicPartition partition;
  private final Snapshot.Positions positions;
  private Path target;

  /** The offset below which records were deleted while this run was reading them. */
  private long overtakenBelow;

  private long missedRecords;

  PartitionBackup(
      Transfer transfer, TopicDescription topic, int index, Snapshot.Positions positions) {
    this.positions = positions;
    this.transfer = transfer;
    this.topic = topic;
    this.partition = new TopicPartition(topic.name(), index);
  }

  /**
   * Copies the partition up to its high watermark.
   *
   * @param generation the generation to continue
   * @param newGeneration the generation to start if that one cannot be continued
   * @param previousEnd the offset from which this run should find all records
   */
  Snapshot.Records run(int generation, int newGeneration, long previousEnd)
      throws IOException, InterruptedException {
    long start = transfer.offset(partition, OffsetSpec.earliest());
    long end = stableEnd();
    open(generation, false);
    List<RecordFile> files = transfer.directory.recordFiles(target);
    if (!files.isEmpty()) {
      RecordFile last = files.get(files.size() - 1);
      checkSameHistory(last, end);
      previousEnd = Math.max(previousEnd, last.range().end());
    }
    missedRecords = Math.max(0, start - previousEnd);

    boolean compacted = topic.cleanupPolicy() != CleanupPolicy.DELETE;
    boolean stopAtGap = compacted && !files.isEmpty();
    boolean gaps = false;
    for (Range missing : new Range(start, end).without(held())) {
      gaps |= copy(missing, stopAtGap);
    }
    if (gaps && stopAtGap) {
      generation = newGeneration;
      open(generation, true);
      gaps = copy(new Range(start, end), false);
    }
    for (int pass = 0; compacted && gaps && pass < MAX_EXTRA_PASSES; pass++) {
      var newer = new Range(end, stableEnd());
      gaps = copy(newer, false);
      end = newer.end();
    }
    if (compacted && gaps) {
      transfer.progress.step(
          "%s is compacted as fast as it is copied, so the snapshot may lack a key",
          PartitionName.of(partition));
    }

    if (missedRecords > 0) {
      transfer.progress.step(
          "%s lost %s before the backup read them; back up more often, or raise the retention",
          PartitionName.of(partition), Formats.count(missedRecords, "record"));
    }
    return new Snapshot.Records(generation, new Range(restorableStart(start), end), held());
  }

  /**
   * Returns where a restore must begin so that no consumer misses a record. The cluster may have
   * deleted some since the positions were saved:
   *
   * <pre>
   * backup      saves position 100 of a queue, and copies the topic invoices
   * workers     finish jobs 100 to 199 and write their invoices; retention deletes the jobs
   * backup      reaches the jobs; from offset 200, it would have neither them nor their invoices
   * </pre>
   */
  private long restorableStart(long logStart) throws IOException {
    List<Range> lacking = new Range(positions.logStart(), logStart).without(held());
    long start = lacking.isEmpty() ? positions.logStart() : lacking.get(lacking.size() - 1).end();
    if (positions.anyIn(new Range(positions.logStart(), Math.max(start, overtakenBelow)))) {
      throw new CommandException(
          "%s lost records during the backup that a consumer would need after a restore; run it"
              + " again, which is faster, or raise the retention",
          PartitionName.of(partition));
    }
    return start;
  }

  /** Returns how many offsets were deleted after the previous run, and before they were read. */
  long missedRecords() {
    return missedRecords;
  }

  private void open(int generation, boolean empty) throws IOException {
    target =
        transfer.directory.partition(topic.name(), topic.id(), partition.partition(), generation);
    transfer.directory.clean(target, empty);
  }

  private List<Range> held() throws IOException {
    return Range.merge(
        transfer.directory.recordFiles(target).stream().map(RecordFile::range).toList());
  }

  /**
   * Returns the high watermark, once all transactions below it have ended. Stopping at an open one
   * would leave out the committed records behind it, whose inputs a saved position has passed. The
   * transaction's timeout bounds the wait.
   */
  private long stableEnd() throws InterruptedException {
    var operations = ClusterOperations.of(transfer.client.admin());
    long end = transfer.await(operations.highWatermark(partition, "millrace-backup"));
    while (transfer.offset(partition, OffsetSpec.latest()) < end) {
      if (transfer.progress.due()) {
        transfer.progress.show(
            "%s has an open transaction; see: transaction list", PartitionName.of(partition));
      }
      Thread.sleep(POLL_MILLIS);
    }
    return end;
  }

  /**
   * A cluster that was reset to a copy of its files, or recovered without a majority, gives old
   * offsets to new records. Continuing after the last file would skip those.
   */
  private void checkSameHistory(RecordFile last, long end) throws IOException {
    boolean diverged = last.range().end() > end;
    List<ByteBuffer> batches = RecordBatches.split(transfer.directory.read(last.path()));
    if (!diverged && !batches.isEmpty()) {
      List<RecordView> records = RecordBatches.decode(batches.get(batches.size() - 1), last.path());
      RecordView newest = records.get(records.size() - 1);
      diverged = transfer.differs(partition, newest.offset(), newest);
    }
    if (diverged) {
      throw new CommandException(
          "%s no longer has the records of %s, so the cluster has gone back in time; keep this"
              + " backup, and use another directory",
          PartitionName.of(partition), last.path());
    }
  }

  /**
   * Copies a range, and returns whether some of its offsets had no record.
   *
   * @param stopAtGap whether to return before a file with such an offset is written
   */
  private boolean copy(Range range, boolean stopAtGap) throws IOException, InterruptedException {
    if (range.first() >= range.end()) {
      return false;
    }
    var batches = new RecordBatches();
    long fileStart = range.first();
    long next = range.first();
    boolean gaps = false;
    Reader<byte[], byte[]> reader = transfer.client.reader(READER);
    try (var scanner =
        new RecordScanner(reader, Map.of(partition, next), Map.of(partition, range.end()))) {
      for (var record = scanner.next(transfer.timeout);
          record != null;
          record = scanner.next(transfer.timeout)) {
        gaps |= record.offset() != next;
        if (gaps && stopAtGap) {
          return true;
        }
        if (batches.size() >= FILE_BYTES) {
          write(new Range(fileStart, next), batches);
          fileStart = next;
        }
        batches.add(record);
        next = record.offset() + 1;
        transfer.count(partition, next, range.end(), record.key(), record.value());
      }
      if (reader.recordsLost() > 0) {
        missedRecords += reader.recordsLost();
        overtakenBelow = transfer.offset(partition, OffsetSpec.earliest());
      }
    }
    gaps |= next != range.end();
    if (!(gaps && stopAtGap)) {
      write(new Range(fileStart, range.end()), batches);
    }
    return gaps;
  }

  private void write(Range range, RecordBatches batches) throws IOException, InterruptedException {
    // A reader names its topic only by name, so it may have read a successor.
    if (!transfer
        .await(transfer.client.admin().describeTopic(topic.name()))
        .id()
        .equals(topic.id())) {
      throw new CommandException("topic %s was recreated; run the backup again", topic.name());
    }
    transfer.directory.writeRecords(target, range, batches.take());
  }
}
