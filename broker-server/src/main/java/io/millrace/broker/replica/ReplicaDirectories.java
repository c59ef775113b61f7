package io.millrace.broker.replica;

import io.millrace.broker.cluster.LocalReplicas.DirectoryState;
import io.millrace.broker.cluster.metadata.ReplicaId;
import io.millrace.broker.datadir.ChecksummedProperties;
import io.millrace.broker.datadir.DataDirectoryException;
import io.millrace.broker.io.Disk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The directories of this broker's partitions, and whose they are.
 *
 * <pre>
 * topics/&lt;topic uuid&gt;-&lt;partition&gt;/     a replica: replica.id, segments, checkpoints
 * topics/aside-&lt;topic uuid&gt;-&lt;partition&gt;.&lt;n&gt;/   moved out of the way, never read again
 * topics/gone-&lt;topic uuid&gt;-&lt;partition&gt;.&lt;idx&gt;/  of a replica that left its group; being deleted
 * </pre>
 *
 * <p>{@code replica.id} names cluster, incarnation and idx; it is written last, so a directory
 * without it was never finished and holds nothing.
 *
 * <p>Threads: the reconciler's; {@link #create} of different replicas several at once. Durability:
 * each change is fsynced, its directory entry too, when the method returns.
 */
public final class ReplicaDirectories {

  private static final Logger LOG = LoggerFactory.getLogger(ReplicaDirectories.class);

  public static final String ID_FILE = "replica.id";
  public static final int FORMAT = 1;
  private static final String QUARANTINE_PREFIX = "aside-";
  private static final String DELETED_PREFIX = "gone-";
  private static final Pattern NAME = Pattern.compile("([0-9a-f-]{36})-([0-9]{1,9})");

  private final Disk disk;
  private final Path topics;
  private final String clusterId;
  private final UUID incarnation;

  public ReplicaDirectories(Disk disk, Path topics, String clusterId, UUID incarnation) {
    this.disk = disk;
    this.topics = topics;
    this.clusterId = clusterId;
    this.incarnation = incarnation;
  }

  public Path of(ReplicaId id) {
    return topics.resolve(id.topicId() + "-" + id.partition());
  }

  public Set<ReplicaId> all() throws IOException {
    Set<ReplicaId> all = new TreeSet<>();
    for (Path directory : disk.list(topics)) {
      Matcher name = NAME.matcher(directory.getFileName().toString());
      if (name.matches()) {
        all.add(
            new ReplicaId(
                UUID.fromString(name.group(1)), Integer.parseInt(name.group(2)), idxOf(directory)));
      }
    }
    return all;
  }

  private int idxOf(Path directory) throws IOException {
    ChecksummedProperties file = idFile(directory);
    if (!file.exists()) {
      return 0;
    }
    try {
      return Integer.parseInt(file.read().getOrDefault("idx", "0"));
    } catch (DataDirectoryException | NumberFormatException unreadable) {
      return 0; // Its state is EMPTY then, whatever idx it had.
    }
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
    String corruption = file.corruption();
    if (corruption != null) {
      // As if it were missing: what else is there says whose it is, too, and is looked through.
      LOG.warn("{} is damaged: {}", directory.resolve(ID_FILE), corruption);
      return DirectoryState.EMPTY;
    }
    return file.read().equals(identity(id)) ? DirectoryState.PRESENT : DirectoryState.FOREIGN;
  }

  public void create(ReplicaId id) throws IOException {
    Path directory = of(id);
    disk.createDirectory(directory);
    idFile(directory).write(identity(id));
  }

  public void quarantine(ReplicaId id) throws IOException {
    Path directory = of(id);
    if (!disk.exists(directory)) {
      return;
    }
    int n = 1;
    while (disk.exists(quarantinePath(id, n))) {
      n++;
    }
    disk.rename(directory, quarantinePath(id, n));
    disk.syncDirectory(topics);
  }

  /**
   * Deletes a replica's directory, what was set aside of it, and what an earlier deletion left that
   * did not come to its end.
   */
  public void deleteAll(ReplicaId id) throws IOException {
    markForDeletion(id);
    deleteMarked(id);
    deleteQuarantined(id);
  }

  private void deleteQuarantined(ReplicaId id) throws IOException {
    String prefix = quarantinePath(id, 0).getFileName().toString();
    prefix = prefix.substring(0, prefix.length() - 1);
    for (Path path : disk.list(topics)) {
      if (path.getFileName().toString().startsWith(prefix)) {
        deleteTree(path);
      }
    }
    disk.syncDirectory(topics);
  }

  /** Takes a directory away for good, in a way that can be gone on with after a crash. */
  public void markForDeletion(ReplicaId id) throws IOException {
    Path directory = of(id);
    if (disk.exists(directory)) {
      deleteMarked(id); // Of an attempt whose directory came back from somewhere.
      disk.rename(directory, deletedPath(id));
      disk.syncDirectory(topics);
    }
  }

  /** Deletes what {@link #markForDeletion} left; nothing there is fine. */
  public void deleteMarked(ReplicaId id) throws IOException {
    if (disk.exists(deletedPath(id))) {
      deleteTree(deletedPath(id));
      disk.syncDirectory(topics);
    }
  }

  private Path deletedPath(ReplicaId id) {
    return topics.resolve(DELETED_PREFIX + id.topicId() + "-" + id.partition() + "." + id.idx());
  }

  private void deleteTree(Path path) throws IOException {
    if (disk.isDirectory(path)) {
      for (Path child : disk.list(path)) {
        deleteTree(child);
      }
    }
    disk.delete(path);
  }

  private Path quarantinePath(ReplicaId id, int n) {
    return topics.resolve(QUARANTINE_PREFIX + id.topicId() + "-" + id.partition() + "." + n);
  }

  private Map<String, String> identity(ReplicaId id) {
    Map<String, String> values = new LinkedHashMap<>();
    values.put("cluster", clusterId);
    values.put("incarnation", incarnation.toString());
    values.put("topic", id.topicId().toString());
    values.put("partition", Integer.toString(id.partition()));
    values.put("idx", Integer.toString(id.idx()));
    return values;
  }

  private ChecksummedProperties idFile(Path directory) {
    return new ChecksummedProperties(disk, directory.resolve(ID_FILE), FORMAT);
  }
}
