package io.millrace.broker.datadir;

import io.millrace.broker.io.Disk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.regex.Pattern;

/**
 * The paths in a data directory.
 *
 * <pre>
 * broker.id, .copy           cluster id, broker id, incarnation and initial voters
 * lock, last-run, reserve    see DirectoryLock, LastRunFile and DiskSpace
 * clock                      the cluster time; see ClockFile
 * journal, raft/journal.id   recent appends of partitions, until a clean shutdown
 * journal.corrupt            the last corrupt journal, until an operator deletes it
 * pending-admin              an administrator that is not in the metadata yet
 * raft/votes.a, votes.b      hard state of all Raft groups
 * raft/peers, .copy          known incarnations of the other brokers
 * raft/meta-replica, .copy   this broker's membership in the metadata group
 * raft/meta/                 metadata log and checkpoints
 * topics/UUID-PARTITION/     replica.id, log and checkpoints of one replica
 * topics/restore/            replicas that a restore has uploaded, until their topic exists
 * queue-index/, librocksdb*  a rebuildable index of queues, and the library that manages it
 * </pre>
 */
public final class DataLayout {

  public static final String BROKER_ID = "broker.id";
  public static final String REPLICA_ID = "replica.id";
  public static final String PENDING_ADMIN = "pending-admin";
  public static final String PEERS = "peers";
  public static final String METADATA_MEMBERSHIP = "meta-replica";

  /** Exists in the root of every ext4 volume. It is not data and may be unreadable. */
  public static final String LOST_AND_FOUND = "lost+found";

  /** Matches the name of a replica directory. The groups are topic id and partition. */
  public static final Pattern REPLICA_NAME = Pattern.compile("([0-9a-f-]{36})-([0-9]{1,9})");

  /** The directory inside {@code topics} in which a restore builds replicas. */
  public static final String RESTORE = "restore";

  private DataLayout() {}

  public static Path raft(Path dataDir) {
    return dataDir.resolve("raft");
  }

  public static Path metadataLog(Path dataDir) {
    return raft(dataDir).resolve("meta");
  }

  public static Path topics(Path dataDir) {
    return dataDir.resolve("topics");
  }

  public static Path clock(Path dataDir) {
    return dataDir.resolve("clock");
  }

  public static Path journal(Path dataDir) {
    return dataDir.resolve("journal");
  }

  /** It is kept apart from the journal, so that one mistake does not delete both. */
  public static Path journalMarker(Path dataDir) {
    return raft(dataDir).resolve("journal.id");
  }

  public static Path queueIndex(Path dataDir) {
    return dataDir.resolve("queue-index");
  }

  public static String replicaName(UUID topicId, int partition) {
    return topicId + "-" + partition;
  }

  /** Lists the existing replica directories, starting with the metadata log. */
  public static List<Path> replicas(Disk disk, Path dataDir) throws IOException {
    List<Path> replicas = new ArrayList<>();
    if (disk.exists(metadataLog(dataDir))) {
      replicas.add(metadataLog(dataDir));
    }
    if (disk.exists(topics(dataDir))) {
      disk.list(topics(dataDir)).stream()
          .filter(path -> REPLICA_NAME.matcher(path.getFileName().toString()).matches())
          .forEach(replicas::add);
    }
    return replicas;
  }

  /** Returns the paths of all broker-wide {@link ChecksummedProperties}, existing or not. */
  public static List<Path> propertiesFiles(Path dataDir) {
    List<Path> files = new ArrayList<>(MirroredProperties.paths(dataDir.resolve(BROKER_ID)));
    files.add(dataDir.resolve(LastRunFile.FILE_NAME));
    files.add(clock(dataDir));
    files.add(journalMarker(dataDir));
    files.addAll(MirroredProperties.paths(raft(dataDir).resolve(PEERS)));
    files.addAll(MirroredProperties.paths(raft(dataDir).resolve(METADATA_MEMBERSHIP)));
    return files;
  }
}
