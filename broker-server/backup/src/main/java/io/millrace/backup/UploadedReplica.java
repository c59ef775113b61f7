package io.millrace.backup;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.backup.message.CapturedReplica;
import io.millrace.backup.message.RestoreProgress;
import io.millrace.broker.api.RequestLimits;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.io.AtomicFile;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.WriteBack;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.log.compacted.CompactedFile;
import io.millrace.broker.log.compacted.message.CompactedFooter;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.partition.message.PartitionImage;
import io.millrace.broker.partition.state.PartitionState;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.GroupConfiguration;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.replica.repair.CopiedBatches;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.RestoreRequest;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Builds a replica's directory from what a restore uploads. The result is what a resync leaves:
 *
 * <pre>
 * index 2 ...          the copied entries, in their terms
 * next                 the new Raft configuration; the checkpoint is at this entry
 * the rest             markers for the open transactions, which the first leader commits
 * </pre>
 *
 * <p>The checkpoint is written last, and marks the directory as complete. Until then, an upload
 * continues after the last intact entry. Thread-safe; the methods block on disk I/O.
 */
public final class UploadedReplica {

  /** A log that started at 1 would be replayed if it lost its checkpoint, with the old ids. */
  public static final long FIRST_INDEX = 2;

  private static final String SOURCE = "the backup";

  /** A failure reaches the caller as an exception, and there is no stored recovery point. */
  private static final LogListener NO_OWNER =
      new LogListener() {
        @Override
        public void failed(String reason, Throwable cause) {}

        @Override
        public void lowerRecoveryPoint(RecoveryPoint point) {}
      };

  private final Disk disk;
  private final Path directory;
  private final Path compactedUpload;
  private final Path stateUpload;
  private final LogIdentity identity;
  private final List<Integer> brokers;
  private final RestoredPartition conversion;

  /** Null unless the upload is in progress. */
  @GuardedBy("this")
  private @Nullable PartitionLog log;

  @GuardedBy("this")
  private long unsyncedBytes;

  UploadedReplica(
      Disk disk,
      Path directory,
      LogIdentity identity,
      List<Integer> brokers,
      RestoredPartition conversion) {
    this.disk = disk;
    this.directory = directory;
    this.compactedUpload = directory.resolve("upload-compacted");
    this.stateUpload = directory.resolve("upload-state");
    this.identity = identity;
    this.brokers = brokers;
    this.conversion = conversion;
  }

  /** Performs one of the steps from OPEN to COMPLETE. After a failure, the upload starts over. */
  synchronized RestoreProgress handle(RestoreRequest request, ByteBuffer payload)
      throws IOException {
    if (CheckpointStore.files(directory).stream().anyMatch(disk::exists)) {
      return RestoreProgress.newBuilder().setComplete(true).build();
    }
    if (log == null && request.getStep() != RestoreRequest.Step.OPEN) {
      throw new RejectedException("the upload was interrupted");
    }
    long position = request.getPosition();
    try {
      switch (request.getStep()) {
        case OPEN -> open(position);
        case WRITE_ENTRIES -> writeEntries(position, request.getNewSegment(), payload);
        case WRITE_COMPACTED -> {
          CopiedBatches.split(payload, SOURCE);
          write(compactedUpload, position, payload);
        }
        case WRITE_STATE -> write(stateUpload, position, payload);
        case COMPLETE -> complete(position);
        default -> throw RequestLimits.unknownAction(request.getStepValue());
      }
    } catch (IOException | IllegalArgumentException | IllegalStateException e) {
      close();
      disk.deleteTree(directory); // After a failed fsync, nothing in it can be trusted.
      throw new RejectedException("cannot install the replica: %s", e.getMessage());
    }
    return RestoreProgress.newBuilder()
        .setNextIndex(log == null ? 0 : log().lastIndex() + 1)
        .build();
  }

  @GuardedBy("this")
  private void open(long firstOffset) throws IOException {
    if (log == null) {
      disk.createDirectory(directory);
      var config = new LogConfig(FsyncPolicy.OS, 0, LogConfig.MAX_SEGMENT_BYTES);
      log =
          PartitionLog.open(
              disk, directory, identity, config, new RecoveryHint(0, null, true), NO_OWNER);
    }
    if (log().firstIndex() != FIRST_INDEX) {
      disk.deleteTree(requireNonNull(log().reset(FIRST_INDEX, firstOffset)));
    }
  }

  /** Segments end where they did, because retention deletes whole segments. */
  @GuardedBy("this")
  private void writeEntries(long firstIndex, boolean newSegment, ByteBuffer batches)
      throws IOException {
    List<BatchEntry> entries = new ArrayList<>();
    long index = firstIndex;
    for (ByteBuffer batch : CopiedBatches.split(batches, SOURCE)) {
      if (index == log().lastIndex() + 1) {
        check(BatchHeader.baseOffset(batch, 0) == log().logEndOffset(), "the offsets have a gap");
      }
      if (index > log().lastIndex()) {
        entries.add(
            new BatchEntry(
                index, BatchHeader.partitionLeaderEpoch(batch, 0), conversion.entry(batch)));
      }
      index++;
    }
    if (newSegment && firstIndex > log().lastIndex()) {
      log().prefix().closeActiveBelow(log().logEndOffset());
    }
    log().append(entries);
    unsyncedBytes += batches.remaining();
    if (unsyncedBytes >= WriteBack.MAX_BYTES) {
      log().sync();
      unsyncedBytes = 0;
    }
  }

  private void write(Path path, long position, ByteBuffer bytes) throws IOException {
    try (DiskFile file = disk.open(path, true)) {
      check(position <= file.size(), "a part of " + path.getFileName() + " is missing");
      file.write(bytes, position);
      if (path.equals(compactedUpload)) {
        file.sync();
      }
    }
  }

  @GuardedBy("this")
  private void complete(long index) throws IOException {
    // A state that exceeds this could not be loaded, and fails to parse instead.
    int maxStateBytes = (int) Math.min(1 << 30, Platform.current().maxHeapBytes() / 8);
    var original = CapturedReplica.parseFrom(AtomicFile.read(disk, stateUpload, maxStateBytes));
    PartitionImage.Builder converted = conversion.state(original.getState(), log());
    List<ByteBuffer> markers = conversion.convertModules(converted);
    PartitionImage state = converted.build();
    PartitionState.checkVersion(state);
    log().truncateSuffix(index - 1); // An earlier attempt may have been interrupted.
    if (original.hasCompacted()) {
      installCompacted(conversion.footer(original.getCompacted(), identity.topicId()));
    }
    check(
        log().logEndOffset() == state.getNextOffset(),
        "the log and its state end at different offsets");
    check(log().firstStoredOffset() <= state.getLogStartOffset(), "the first records are missing");

    long term = conversion.term(original.getLeaderTerm());
    var voters = GroupConfiguration.newBuilder();
    brokers.forEach(broker -> voters.addPeers(new RaftMember(broker, 0).toString()));
    ByteBuffer configuration = ControlBatch.encode(ControlType.CONF, voters.build());
    log().append(List.of(new BatchEntry(index, term, configuration)));
    for (ByteBuffer marker : markers) {
      log().append(List.of(new BatchEntry(log().lastIndex() + 1, term, marker)));
    }
    close(); // Also fsyncs the log.
    disk.delete(stateUpload);

    var checkpoint =
        Checkpoint.newBuilder().setIndex(index).setTerm(term).setState(state.toByteString());
    checkpoint.addConfigurationsBuilder().setIndex(index).setTerm(term).setConfiguration(voters);
    CheckpointStore checkpoints = CheckpointStore.open(disk, directory);
    checkpoints.write(checkpoint.build());
    checkpoints.copyNewest();
  }

  @GuardedBy("this")
  private void installCompacted(CompactedFooter footer) throws IOException {
    write(compactedUpload, footer.getInfo().getBytes(), CompactedFile.encode(footer));
    disk.rename(compactedUpload, directory.resolve(CompactedFile.NAME));
    close();
    open(0); // Loads the file as a starting replica does.
    check(log().compacted().info().equals(footer.getInfo()), "the compacted file is invalid");
  }

  private static void check(boolean condition, String problem) throws IOException {
    if (!condition) {
      throw new IOException(problem);
    }
  }

  synchronized void close() throws IOException {
    PartitionLog closing = log;
    log = null;
    if (closing != null) {
      closing.close();
    }
  }

  /** Call this only once the upload has begun. */
  @GuardedBy("this")
  private PartitionLog log() {
    return requireNonNull(log);
  }
}
