package io.millrace.broker.replica;

import io.millrace.broker.datadir.ChecksummedProperties;
import io.millrace.broker.datadir.DataDirectoryException;
import io.millrace.broker.datadir.LastRunFile;
import io.millrace.broker.datadir.StoredFiles;
import io.millrace.broker.io.Disk;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.SegmentFormat;
import io.millrace.broker.peer.KnownPeers;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardStateStore;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Refuses a data directory that a newer version has written to, before anything in it is touched:
 * that version may keep promises in its files that this one would break.
 *
 * <p>Each part refuses what it cannot read when it opens it, too. But by then others have written,
 * and one replica that stays down is easily overlooked.
 *
 * <p>Threads: the broker's main thread. Cost: a small read per segment and checkpoint.
 */
public final class BrokerStorage {

  private static final Logger LOG = LoggerFactory.getLogger(BrokerStorage.class);

  private BrokerStorage() {}

  /**
   * @throws DataDirectoryException naming the first file of a newer format; nothing was changed
   */
  public static void run(Disk disk, Path dataDirectory) throws IOException {
    Path raft = StoredFiles.raft(dataDirectory);
    for (String name : List.of(HardStateStore.FILE_A, HardStateStore.FILE_B)) {
      refuseNewer(
          raft.resolve(name),
          HardStateStore.formatOf(disk, raft.resolve(name)),
          HardStateStore.FORMAT_VERSION);
    }
    refuseNewerText(disk, dataDirectory.resolve(LastRunFile.FILE_NAME));
    refuseNewerText(disk, raft.resolve(KnownPeers.FILE));
    for (Path directory : StoredFiles.logs(disk, dataDirectory)) {
      try {
        checkReplica(disk, directory);
      } catch (IOException e) {
        // What cannot be read is told by the replica that needs it, and stops no other.
        LOG.warn("{}: the version of its files cannot be looked at", directory, e);
      }
    }
  }

  private static void checkReplica(Disk disk, Path directory) throws IOException {
    for (Path checkpoint : CheckpointStore.files(directory)) {
      refuseNewer(
          checkpoint, CheckpointStore.formatOf(disk, checkpoint), CheckpointStore.FORMAT_VERSION);
    }
    refuseNewerText(disk, directory.resolve(ReplicaDirectories.ID_FILE));
    try {
      SegmentFormat.refuseNewer(disk, directory);
    } catch (LogFormatException e) {
      throw refused(e.getMessage());
    }
  }

  private static void refuseNewerText(Disk disk, Path path) throws IOException {
    ChecksummedProperties file =
        new ChecksummedProperties(disk, path, ChecksummedProperties.FIRST_FORMAT);
    if (file.exists()) {
      file.checkVersion();
    }
  }

  private static void refuseNewer(Path file, int stored, int known) {
    if (stored > known) {
      throw refused(
          file
              + " has format version "
              + stored
              + ", this version knows up to "
              + known
              + ": start the version that wrote it");
    }
  }

  private static DataDirectoryException refused(String line) {
    return new DataDirectoryException(line + ". Nothing was changed");
  }
}
