package io.millrace.broker.replica.lifecycle;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.metadata.MetadataFormat;
import io.millrace.broker.datadir.ChecksummedProperties;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.DataDirectoryException;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.compacted.CompactedFile;
import io.millrace.broker.log.inspect.SegmentReader;
import io.millrace.broker.log.inspect.StoredBatch;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.SegmentHeader;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlRecord;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.batch.InvalidBatchException;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Formats and opens a {@link DataDirectory} together with the Raft files in it. */
public final class BrokerStorage {

  private static final Logger LOG = LoggerFactory.getLogger(BrokerStorage.class);

  private BrokerStorage() {}

  /** Formats a directory with empty Raft hard state; see {@link DataDirectory#format}. */
  public static LocalBroker format(
      Disk disk, Path dataDir, String clusterId, int brokerId, List<Integer> voters) {
    return DataDirectory.format(
        disk, dataDir, clusterId, brokerId, voters, false, HardStateStore::create);
  }

  /**
   * Formats a directory that leaves the choice between founding and joining to {@link FirstStart}.
   */
  public static void formatUndecided(Disk disk, Path dataDir, String clusterId, int brokerId) {
    DataDirectory.format(
        disk, dataDir, clusterId, brokerId, List.of(), true, HardStateStore::create);
  }

  /**
   * Opens a directory after checking the format version of every file, so that nothing is written
   * to a directory in a newer or an obsolete format. See {@link DataDirectory#open}.
   */
  public static DataDirectory open(Disk disk, Path dataDir, int brokerId, String clusterId) {
    try {
      for (String name : List.of(HardStateStore.FILE_A, HardStateStore.FILE_B)) {
        Path file = DataLayout.raft(dataDir).resolve(name);
        DataDirectory.checkVersion(
            file, HardStateStore.formatOf(disk, file), HardStateStore.FORMAT_VERSION);
      }
      for (Path file : DataLayout.propertiesFiles(dataDir)) {
        new ChecksummedProperties(disk, file).load();
      }
      for (Path replica : DataLayout.replicas(disk, dataDir)) {
        checkReplicaVersions(disk, replica);
      }
    } catch (IOException e) {
      throw new DataDirectoryException("open", dataDir, e);
    }
    if (hasObsoleteMetadata(disk, DataLayout.metadataLog(dataDir))) {
      throw new DataDirectoryException(
          "Data directory "
              + dataDir
              + " has an older format that this release cannot read, and was left unchanged."
              + " Start it with the build that wrote it and copy the records to a new cluster,"
              + " or format an empty directory");
    }
    return DataDirectory.open(disk, dataDir, brokerId, clusterId);
  }

  /** Reads what a start would apply: the checkpoints, and the entries after the older one. */
  private static boolean hasObsoleteMetadata(Disk disk, Path directory) {
    if (!disk.exists(directory)) {
      return false;
    }
    try {
      CheckpointStore store = CheckpointStore.open(disk, directory);
      for (var checkpoint : store.checkpoints()) {
        if (MetadataFormat.isObsolete(MetadataImage.parseFrom(checkpoint.getState()))) {
          return true;
        }
      }
      for (SegmentName name : SegmentName.listSegments(disk, directory)) {
        if (hasObsoleteEntry(disk, name.log(directory), store.oldestIndex())) {
          return true;
        }
      }
    } catch (IOException | InvalidBatchException e) {
      // The replica reports or repairs the damage when it starts.
      LOG.warn("Failed to check the format of the metadata in {}", directory, e);
    }
    return false;
  }

  private static boolean hasObsoleteEntry(Disk disk, Path segment, long afterIndex)
      throws IOException, InvalidBatchException {
    try (SegmentReader reader = SegmentReader.open(disk, segment, Throttler.NONE)) {
      reader.seek(entry -> entry.index() <= afterIndex);
      for (StoredBatch batch = reader.next(); batch != null; batch = reader.next()) {
        if (batch.index() > afterIndex) {
          ControlRecord record = ControlBatch.decode(reader.read(batch));
          if (record.type() == ControlType.METADATA
              && MetadataFormat.isObsolete(MetadataCommand.parseFrom(record.value()))) {
            return true;
          }
        }
      }
      return false;
    }
  }

  private static void checkReplicaVersions(Disk disk, Path directory) {
    try {
      for (Path file : CheckpointStore.files(directory)) {
        DataDirectory.checkVersion(
            file, CheckpointStore.formatOf(disk, file), CheckpointStore.FORMAT_VERSION);
      }
      new ChecksummedProperties(disk, directory.resolve(DataLayout.REPLICA_ID)).load();
      for (SegmentName name : SegmentName.listSegments(disk, directory)) {
        try (DiskFile file = disk.open(name.log(directory), false)) {
          SegmentHeader.read(file, name.log(directory));
        }
      }
      if (disk.exists(directory.resolve(CompactedFile.NAME))) {
        new CompactedFile(disk, directory.resolve(CompactedFile.NAME)).close();
      }
    } catch (LogFormatException e) {
      throw new DataDirectoryException(requireNonNull(e.getMessage()));
    } catch (IOException e) {
      // One unreadable replica must not stop the broker. It reports the error when it starts.
      LOG.warn("Failed to check the format versions in {}", directory, e);
    }
  }
}
