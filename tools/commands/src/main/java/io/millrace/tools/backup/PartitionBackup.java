package io.millrace.tools.backup;

import io.millrace.backup.message.CapturedReplica;
import io.millrace.broker.replica.repair.CopiedBatches;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.BackupRequest;
import io.millrace.protocol.message.BackupRequest.Step;
import io.millrace.tools.backup.BackupDirectory.RecordFile;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;

/** Copies what the directory lacks of a partition, from the broker that has captured it. */
record PartitionBackup(
    Brokers brokers, BackupDirectory directory, Transfer transfer, SnapshotPartition partition) {

  private static final int FILE_BYTES = 8 << 20;

  /**
   * Copies the partition, and returns it as the snapshot must list it.
   *
   * @throws MillraceException a retriable one if the broker no longer has what the cut needs
   */
  SnapshotPartition run() throws IOException, InterruptedException {
    SnapshotPartition stored = partition.inGeneration(generation());
    CapturedReplica replica = partition.replica();
    copyMissing(
        stored.compactedDirectory(),
        stored.compacted(),
        request(Step.READ_COMPACTED).setCompacted(replica.getCompacted().getInfo()));
    copyMissing(stored.entriesDirectory(), stored.entries(), entriesRequest());
    return stored;
  }

  /**
   * Continues the newest generation, unless the cluster has lost its last entry. After a power loss
   * without fsync, or an unsafe recovery, the same indexes hold other entries.
   */
  private int generation() throws IOException, InterruptedException {
    int newest = directory.newestGeneration(partition);
    List<RecordFile> files =
        directory.recordFiles(partition.inGeneration(newest).entriesDirectory());
    RecordFile last = files.isEmpty() ? null : files.get(files.size() - 1);
    if (last == null || last.range().end() <= partition.entries().first()) {
      return newest;
    }
    List<ByteBuffer> current = fetch(entriesRequest(), last.range().end() - 1);
    boolean continues =
        !current.isEmpty() && BackupDirectory.tagOf(current.get(0)).equals(last.tag());
    return continues ? newest : newest + 1;
  }

  private void copyMissing(Path place, Range needed, BackupRequest.Builder request)
      throws IOException, InterruptedException {
    directory.clean(place);
    for (Range missing : RecordFile.gaps(needed, directory.recordFiles(place))) {
      for (long next = missing.first(); next < missing.end(); ) {
        next = copyOneFile(place, new Range(next, missing.end()), request);
      }
    }
  }

  /** Writes a file with the start of a range, and returns where it ends. */
  private long copyOneFile(Path place, Range range, BackupRequest.Builder request)
      throws IOException, InterruptedException {
    List<ByteBuffer> batches = new ArrayList<>();
    long next = range.first();
    long bytes = 0;
    while (range.contains(next) && bytes < FILE_BYTES) {
      for (ByteBuffer batch : fetch(request, next)) {
        if (range.contains(next)) {
          batches.add(batch);
          bytes += batch.remaining();
          next = request.hasCompacted() ? CopiedBatches.offsetAfter(batch) : next + 1;
        }
      }
    }
    directory.writeRecords(place, new Range(range.first(), next), batches);
    transfer.count(batches);
    return next;
  }

  private BackupRequest.Builder entriesRequest() {
    return request(Step.READ_ENTRIES)
        .setLastIndex(partition.replica().getLastIndex())
        .setLastTerm(partition.replica().getLastTerm());
  }

  private BackupRequest.Builder request(Step step) {
    return BackupRequest.newBuilder().setStep(step).setRaftGroup(partition.raftGroup());
  }

  private List<ByteBuffer> fetch(BackupRequest.Builder request, long position)
      throws IOException, InterruptedException {
    int broker = partition.replica().getBroker();
    return CopiedBatches.split(
        brokers.await(brokers.send(broker, request.setPosition(position).build())),
        "broker " + broker);
  }
}
