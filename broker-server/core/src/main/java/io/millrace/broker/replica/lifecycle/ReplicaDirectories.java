package io.millrace.broker.replica.lifecycle;

import io.millrace.broker.cluster.LocalReplicas.DirectoryState;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.common.Failure;
import io.millrace.broker.datadir.ChecksummedProperties;
import io.millrace.broker.datadir.DataLayout;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.Quarantine;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardStateStore;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Creates, identifies and deletes the directories of this broker's replicas.
 *
 * <pre>
 * topics/UUID-PARTITION/                   a replica
 * topics/aside-UUID-PARTITION.N/           quarantined
 * topics/gone-UUID-PARTITION.GENERATION/   being deleted
 * </pre>
 *
 * <p>{@code replica.id} is written last and marks a directory as complete. Every change is durable
 * on return. The reconciler calls all methods, and may create different replicas concurrently.
 */
public record ReplicaDirectories(Disk disk, Path topics, String clusterId, UUID incarnation) {

  private static final Logger LOG = LoggerFactory.getLogger(ReplicaDirectories.class);

  private static final String QUARANTINE_PREFIX = "aside-";
  private static final String DELETED_PREFIX = "gone-";

  public Path of(ReplicaId id) {
    return topics.resolve(DataLayout.replicaName(id.topicId(), id.partition()));
  }

  /** Lists the replicas on disk. It reads the identity file of each that is not {@code known}. */
  public Set<ReplicaId> all(Collection<ReplicaId> known) throws IOException {
    Map<Path, ReplicaId> byPath = new HashMap<>();
    known.forEach(id -> byPath.put(of(id), id));
    Set<ReplicaId> all = new TreeSet<>();
    for (Path directory : disk.list(topics)) {
      Matcher name = DataLayout.REPLICA_NAME.matcher(directory.getFileName().toString());
      if (byPath.containsKey(directory)) {
        all.add(byPath.get(directory));
      } else if (name.matches()) {
        all.add(
            new ReplicaId(
                UUID.fromString(name.group(1)),
                Integer.parseInt(name.group(2)),
                generationOf(directory)));
      }
    }
    return all;
  }

  private int generationOf(Path directory) throws IOException {
    return Integer.parseInt(idFile(directory).load().values().getOrDefault("idx", "0"));
  }

  public DirectoryState state(ReplicaId id) throws IOException {
    Path directory = of(id);
    if (!disk.exists(directory)) {
      return DirectoryState.MISSING;
    }
    ChecksummedProperties file = idFile(directory);
    if (!file.exists()) {
      return DirectoryState.EMPTY;
    }
    ChecksummedProperties.Content content = file.load();
    if (content.status() instanceof Failure error) {
      // Treat it as missing. The segment headers also identify the log, and repair checks them.
      LOG.warn("{} is corrupt: {}", directory.resolve(DataLayout.REPLICA_ID), error.message());
      return DirectoryState.EMPTY;
    }
    return content.values().equals(identity(id)) ? DirectoryState.PRESENT : DirectoryState.FOREIGN;
  }

  public void create(ReplicaId id) throws IOException {
    Path directory = of(id);
    disk.createDirectory(directory);
    idFile(directory).write(identity(id));
  }

  /**
   * Moves a replica that a restore has uploaded into place, and returns whether there was one. An
   * upload is complete once it has a checkpoint.
   */
  boolean adoptRestored(ReplicaId id, HardStateStore hardState) throws IOException {
    Path uploads = topics.resolve(DataLayout.RESTORE);
    Path uploaded = uploads.resolve(of(id).getFileName());
    List<Checkpoint> checkpoints = CheckpointStore.open(disk, uploaded).checkpoints();
    if (checkpoints.isEmpty()) {
      return false;
    }
    hardState.saveVote(id.raftGroupName(), checkpoints.get(0).getTerm(), "");
    idFile(uploaded).write(identity(id));
    disk.rename(uploaded, of(id));
    disk.syncDirectory(topics);
    disk.syncDirectory(uploads);
    return true;
  }

  public void quarantine(ReplicaId id) throws IOException {
    Path directory = of(id);
    if (!disk.exists(directory)) {
      return;
    }
    disk.rename(directory, Quarantine.unusedPath(disk, topics, quarantinePrefix(id)));
    disk.syncDirectory(topics);
  }

  /**
   * Deletes the directories of replicas, their quarantined copies and the leftovers of interrupted
   * deletions. The folder is listed once and fsynced twice, however many they are.
   */
  public void deleteAll(Collection<ReplicaId> ids) throws IOException {
    Set<String> prefixes = new HashSet<>();
    for (ReplicaId id : ids) {
      rename(id);
      prefixes.add(quarantinePrefix(id));
    }
    disk.syncDirectory(topics);
    Set<Path> marked = ids.stream().map(this::deletedPath).collect(Collectors.toSet());
    for (Path path : disk.list(topics)) {
      String name = path.getFileName().toString();
      if (marked.contains(path) || prefixes.contains(name.substring(0, name.indexOf('.') + 1))) {
        disk.deleteTree(path);
      }
    }
    disk.syncDirectory(topics);
  }

  /** Renames a directory atomically, so that its deletion can resume after a crash. */
  public void markForDeletion(ReplicaId id) throws IOException {
    rename(id);
    disk.syncDirectory(topics);
  }

  private void rename(ReplicaId id) throws IOException {
    if (disk.exists(of(id))) {
      deleteMarked(id); // Left by an earlier attempt.
      disk.rename(of(id), deletedPath(id));
    }
  }

  /** Deletes the directory renamed by {@link #markForDeletion}, if it exists. */
  public void deleteMarked(ReplicaId id) throws IOException {
    if (disk.exists(deletedPath(id))) {
      disk.deleteTree(deletedPath(id));
      disk.syncDirectory(topics);
    }
  }

  private Path deletedPath(ReplicaId id) {
    return topics.resolve(
        DELETED_PREFIX + id.topicId() + "-" + id.partition() + "." + id.generation());
  }

  private static String quarantinePrefix(ReplicaId id) {
    return QUARANTINE_PREFIX + id.topicId() + "-" + id.partition() + ".";
  }

  private Map<String, String> identity(ReplicaId id) {
    Map<String, String> values = new LinkedHashMap<>();
    values.put("cluster", clusterId);
    values.put("incarnation", incarnation.toString());
    values.put("topic", id.topicId().toString());
    values.put("partition", Integer.toString(id.partition()));
    values.put("idx", Integer.toString(id.generation()));
    return values;
  }

  private ChecksummedProperties idFile(Path directory) {
    return new ChecksummedProperties(disk, directory.resolve(DataLayout.REPLICA_ID));
  }
}
