package io.millrace.broker.replica.lifecycle;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.datadir.ChecksummedProperties;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.DataDirectoryException;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.log.compacted.CompactedFile;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.SegmentHeader;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardStateStore;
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
   * to a directory in a newer format. See {@link DataDirectory#open}.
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
    return DataDirectory.open(disk, dataDir, brokerId, clusterId);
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
