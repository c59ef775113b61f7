package io.millrace.tools.backup;

import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.batch.RecordView;
import io.millrace.tools.backup.BackupDirectory.RecordFile;
import io.millrace.tools.backup.Snapshot.Positions;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.PartitionName;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;

/**
 * Restores the records of one partition. The n-th record must get offset n. That makes the
 * partition's length the progress of an interrupted restore, and reveals any other writer.
 */
final class PartitionRestore {

  private final TopicPartition partition;
  private final List<Range> ranges;
  private final List<RecordFile> files;
  private final Positions positions;
  private final OffsetTranslation translation;

  private final Deque<CompletableFuture<RecordMetadata>> unacknowledged = new ArrayDeque<>();
  private long acknowledged;

  /**
   * Finds the files of a partition.
   *
   * @throws CommandException if one is missing
   */
  PartitionRestore(
      BackupDirectory directory, Snapshot.Topic topic, int index, boolean includeDeleted)
      throws IOException {
    Snapshot.Records records = topic.partitions().get(index).records();
    Path source = directory.partition(topic.name(), topic.id(), index, records.generation());
    partition = new TopicPartition(topic.name(), index);
    ranges = includeDeleted ? records.archived() : List.of(records.live());
    files = directory.recordFiles(source).stream().filter(this::isNeeded).toList();
    for (Range range : ranges) {
      List<Range> holes = range.without(files.stream().map(RecordFile::range).toList());
      if (!holes.isEmpty()) {
        Range missing = holes.get(0);
        throw new CommandException(
            "%s has no file with offsets %d to %d, such as %s-*.records; copy the backup again, or"
                + " choose another --snapshot",
            source,
            missing.first(),
            missing.end() - 1,
            BackupDirectory.offsetName(missing.first()));
      }
    }
    positions = positionsOf(topic, index);
    translation = new OffsetTranslation(positions);
  }

  private boolean isNeeded(RecordFile file) {
    return ranges.stream()
        .anyMatch(each -> each.first() < file.range().end() && file.range().first() < each.end());
  }

  /**
   * Gives every consumer of the topic a position in this partition. A group that starts at the
   * latest offset would otherwise skip all records of a partition that was new to it.
   */
  private static Positions positionsOf(Snapshot.Topic topic, int index) {
    Snapshot.Partition saved = topic.partitions().get(index);
    long start = saved.records().live().first();
    var positions =
        new Positions(
            start,
            new TreeMap<>(saved.positions().groups()),
            new TreeMap<>(saved.positions().queues()));
    topic.queues().forEach(queue -> positions.queues().putIfAbsent(queue.name(), start));
    var atStart = new CommittedOffset(start, List.of(), "");
    for (Snapshot.Partition other : topic.partitions()) {
      other.positions().groups().keySet().forEach(g -> positions.groups().putIfAbsent(g, atStart));
    }
    return positions;
  }

  TopicPartition partition() {
    return partition;
  }

  List<RecordFile> files() {
    return files;
  }

  /**
   * Sends the records that the partition lacks, and translates the positions.
   *
   * @param complete whether an earlier run has sent all records. A restored queue may have added
   *     dead letters since.
   */
  void load(Transfer transfer, Producer<byte[], byte[]> producer, boolean complete)
      throws IOException, InterruptedException {
    long present = complete ? Long.MAX_VALUE : transfer.offset(partition, OffsetSpec.latest());
    acknowledged = present;
    long next = 0; // Files can overlap, if copies of the directory were merged.
    for (RecordFile file : files) {
      for (ByteBuffer batch : RecordBatches.split(transfer.directory.read(file.path()))) {
        for (RecordView record : RecordBatches.decode(batch, file.path())) {
          if (record.offset() < next || !isSelected(record.offset())) {
            continue;
          }
          next = record.offset() + 1;
          long offset = translation.add(record.offset());
          if (offset == present - 1 && transfer.differs(partition, offset, record)) {
            throw foreignRecords();
          } else if (offset >= present) {
            send(transfer, producer, record);
          }
        }
      }
    }
    while (!unacknowledged.isEmpty()) {
      awaitOldest(transfer);
    }
    if (!complete && present > translation.count()) {
      throw foreignRecords();
    }
  }

  private boolean isSelected(long offset) {
    return ranges.stream().anyMatch(range -> range.contains(offset));
  }

  private void send(Transfer transfer, Producer<byte[], byte[]> producer, RecordView record)
      throws InterruptedException {
    var copy =
        new ProducerRecord<>(
            partition.topic(),
            partition.partition(),
            record.key(),
            record.value(),
            record.headers(),
            record.timestamp());
    CompletableFuture<RecordMetadata> sent = producer.sendBlocking(copy, transfer.timeout);
    if (sent.isCompletedExceptionally()) {
      transfer.await(sent); // Throws, before the next record can take this one's offset.
    }
    unacknowledged.add(sent);
    while (!unacknowledged.isEmpty() && unacknowledged.peek().isDone()) {
      awaitOldest(transfer);
    }
    long end = ranges.get(ranges.size() - 1).end();
    transfer.count(partition, record.offset(), end, record.key(), record.value());
  }

  private void awaitOldest(Transfer transfer) throws InterruptedException {
    if (transfer.await(unacknowledged.remove()).offset() != acknowledged++) {
      throw foreignRecords();
    }
  }

  private CommandException foreignRecords() {
    return new CommandException(
        "%s has records that are not from this snapshot; stop its producers, delete topic %s, and"
            + " restore it again",
        PartitionName.of(partition), partition.topic());
  }

  /** Commits the offsets of the consumer groups. Call it after {@link #load}. */
  void restoreGroups(Transfer transfer) throws InterruptedException {
    for (Map.Entry<String, CommittedOffset> group : positions.groups().entrySet()) {
      CommittedOffset moved = translation.translate(group.getValue());
      transfer.await(
          transfer
              .client
              .admin()
              .markProcessed(group.getKey(), partition, moved.offset(), moved.processedAbove()));
    }
  }

  /** Returns the records that a queue has yet to process. Call it after {@link #load}. */
  QueueAdmin.Backlog backlog(String queue) {
    return new QueueAdmin.Backlog(
        translation.translate(positions.queues().get(queue)), translation.count());
  }
}
