package io.millrace.broker.datadir;

import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Platform;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.io.AtomicFile;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.PrivateFiles;
import io.millrace.broker.log.segment.LogFormatException;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * An open, exclusively locked data directory with a verified broker identity.
 *
 * <p>Errors are reported as {@link DataDirectoryException}. A rejected directory is left unchanged.
 * An accepted one is made private to its owner. The broker's main thread opens and closes it.
 */
public final class DataDirectory implements AutoCloseable {

  /** Entries that a fresh volume, an interrupted format or a rejected start may contain. */
  private static final Set<String> NOT_DATA =
      Set.of(
          DataLayout.LOST_AND_FOUND,
          DirectoryLock.FILE_NAME,
          DataLayout.BROKER_ID + AtomicFile.TEMPORARY_SUFFIX);

  /** Creates the initial files in {@code raft/}. It runs again after an interrupted format. */
  public interface RaftInitializer {
    void create(Disk disk, Path raftDirectory) throws IOException;
  }

  private record Id(LocalBroker identity, List<Integer> voters, boolean mayFound) {}

  private static final String MAY_FOUND = "may-found";
  private static final String OTHER_HISTORY_FILE = "other-history";

  private final Disk disk;
  private final Path path;
  private volatile Id id;
  private final @Nullable DirectoryLock lock;
  private final LastRunFile lastRun;

  private DataDirectory(Disk disk, Path path, Id id, @Nullable DirectoryLock lock)
      throws IOException {
    this.disk = disk;
    this.path = path;
    this.id = id;
    this.lock = lock;
    DiskSpace.releaseReserveForStartup(disk, path);
    if (!disk.exists(DataLayout.metadataLog(path))) {
      throw reformatRequired(DataLayout.metadataLog(path) + " is missing");
    }
    read(idFile(disk, path));
    this.lastRun = new LastRunFile(disk, path);
  }

  /**
   * Durably formats a new or empty directory. The identity is written last.
   *
   * @param voters the initial voters of the metadata group, identical on all of them; empty for a
   *     broker that joins an existing cluster
   * @param mayFound whether a directory without voters may get them later; see {@link #found}
   */
  public static LocalBroker format(
      Disk disk,
      Path dataDir,
      String clusterId,
      int brokerId,
      List<Integer> voters,
      boolean mayFound,
      RaftInitializer initializer) {
    checkFormatArguments(clusterId, brokerId, voters);
    try {
      if (disk.exists(dataDir)) {
        requireEmpty(disk, dataDir);
      } else {
        disk.createDirectory(dataDir);
      }
      if (disk.isShared()) {
        PrivateFiles.restrict(Files.createDirectories(dataDir));
      }
      DirectoryLock lock = lock(disk, dataDir);
      try (lock) {
        requireEmpty(disk, dataDir); // Another format may have finished before we got the lock.
        disk.createDirectory(DataLayout.raft(dataDir));
        disk.createDirectory(DataLayout.metadataLog(dataDir));
        initializer.create(disk, DataLayout.raft(dataDir));
        LocalBroker identity =
            new LocalBroker(clusterId, brokerId, Platform.current().randomUuid());
        writeId(disk, dataDir, new Id(identity, voters, mayFound));
        return identity;
      }
    } catch (IOException e) {
      throw new DataDirectoryException("format", dataDir, e);
    }
  }

  private static void writeId(Disk disk, Path dataDir, Id id) throws IOException {
    Map<String, String> values = new LinkedHashMap<>();
    values.put("cluster", id.identity.clusterId());
    values.put("broker", Integer.toString(id.identity.id()));
    values.put("incarnation", id.identity.incarnation().toString());
    values.put(
        "voters", String.join(",", id.voters.stream().sorted().map(String::valueOf).toList()));
    if (id.mayFound) {
      values.put(MAY_FOUND, "true");
    }
    idFile(disk, dataDir).write(values);
  }

  /** Returns whether the directory has an identity file, valid or not. */
  public static boolean isFormatted(Disk disk, Path dataDir) {
    return idFile(disk, dataDir).exists();
  }

  /** Returns the cluster id of a directory, or null if it has no readable identity. */
  public static @Nullable String clusterOf(Disk disk, Path dataDir) throws IOException {
    return idFile(disk, dataDir).load().values().get("cluster");
  }

  /**
   * Locks a formatted directory and verifies that it belongs to this broker.
   *
   * @param clusterId the expected cluster, or empty to accept any
   */
  public static DataDirectory open(Disk disk, Path dataDir, int brokerId, String clusterId) {
    try {
      Path conflict = dataDir.resolve(OTHER_HISTORY_FILE);
      if (disk.exists(conflict)) {
        throw rejected("%s", UTF_8.decode(AtomicFile.read(disk, conflict, Short.MAX_VALUE)));
      }
      readId(disk, dataDir, brokerId, clusterId); // Leaves no lock file in a foreign directory.
      DirectoryLock lock = lock(disk, dataDir);
      try {
        if (disk.isShared()) {
          PrivateFiles.restrict(dataDir);
        }
        return new DataDirectory(disk, dataDir, readId(disk, dataDir, brokerId, clusterId), lock);
      } catch (IOException | RuntimeException e) {
        try (lock) {
          throw e;
        }
      }
    } catch (IOException e) {
      throw new DataDirectoryException("open", dataDir, e);
    }
  }

  public Path path() {
    return path;
  }

  /** Returns false if the directory was moved, deleted or replaced since it was opened. */
  public boolean isInPlace() throws IOException {
    return lock == null || lock.isAt(path);
  }

  public Path topics() {
    return DataLayout.topics(path);
  }

  public Path raft() {
    return DataLayout.raft(path);
  }

  public LocalBroker identity() {
    return id.identity();
  }

  /** Returns the initial voters of the metadata group in ascending order; see {@link #joins}. */
  public List<Integer> bootstrapVoters() {
    return id.voters();
  }

  /** Returns whether the directory was formatted to join an existing cluster. */
  public boolean joins() {
    return id.voters().isEmpty();
  }

  /** Returns whether the directory was formatted to found a cluster if there is none to join. */
  public boolean mayFound() {
    return id.mayFound();
  }

  /**
   * Durably makes this the directory of an initial voter. The voters must be in ascending order.
   */
  public void found(List<Integer> voters) {
    Id founder = new Id(identity(), voters, false);
    try {
      writeId(disk, path, founder);
    } catch (IOException e) {
      throw new DataDirectoryException("write to", path, e);
    }
    id = founder;
  }

  /**
   * Durably keeps the broker from starting again, and returns the error for the operator. After
   * each restart it could otherwise acknowledge a few records before a peer reaches it.
   */
  public String markOtherHistory(String reason) {
    Path file = path.resolve(OTHER_HISTORY_FILE);
    String error =
        "%s. If this directory is the right one, stop that broker and delete %s"
            .formatted(reformatRequired(reason).getMessage(), file);
    try {
      AtomicFile.write(disk, file, UTF_8.encode(error));
      return error;
    } catch (IOException e) {
      return error + ". Failed to write that file: " + e;
    }
  }

  /** Returns the {@link Disk#pageCacheId} of the last run, if known. */
  public Optional<String> previousCacheId() {
    return Optional.of(lastRun.previousCacheId()).filter(id -> !id.isEmpty());
  }

  /** Returns whether the broker crashed, and the page cache is not known to have survived. */
  public boolean unsyncedBytesMayBeLost() {
    return lastRun.unsyncedBytesMayBeLost();
  }

  /** Ends crash recovery. Call it only after every replica has durably stored its outcome. */
  public void markRecovered() {
    try {
      lastRun.recovered();
    } catch (IOException e) {
      throw new DataDirectoryException("write to", path, e);
    }
  }

  /** Records a clean shutdown and unlocks. Call it only after all files are synced and closed. */
  public void closeCleanly() {
    try (lock) {
      lastRun.stopped();
    } catch (IOException e) {
      throw new DataDirectoryException("close", path, e);
    }
  }

  /** Unlocks without recording a clean shutdown, so the next start recovers as after a crash. */
  @Override
  public void close() {
    try {
      if (lock != null) {
        lock.close();
      }
    } catch (IOException e) {
      throw new DataDirectoryException("unlock", path, e);
    }
  }

  /** Reads an essential file, and repairs it if one of its copies is corrupt. */
  public Map<String, String> read(MirroredProperties file) throws IOException {
    ChecksummedProperties.Content content = file.load();
    if (content.status() instanceof Failure error) {
      throw reformatRequired(error.message());
    }
    file.repair(content);
    return content.values();
  }

  /** Rejects a file that a newer release wrote. */
  public static void checkVersion(Path file, int stored, int supported) {
    if (stored > supported) {
      throw new DataDirectoryException(LogFormatException.newerVersion(file, stored, supported));
    }
  }

  /**
   * Returns the error for a directory that has lost its identity or Raft state. Such a broker could
   * vote twice in a term, so it may only rejoin as a new incarnation.
   */
  public DataDirectoryException reformatRequired(String reason) {
    return reformatRequired(path, identity().id(), identity().clusterId(), reason);
  }

  private static DataDirectoryException reformatRequired(
      Path dataDir, int brokerId, String clusterId, String reason) {
    return rejected(
        "%s. To resync this broker from the others, move %s away and run `bin/millrace broker format"
            + " --config FILE --join --cluster-id %s` (in a local cluster: `bin/millrace cluster wipe"
            + " %s`). Partitions with no other replica will be lost",
        reason, dataDir, clusterId.isEmpty() ? "ID" : clusterId, brokerId);
  }

  private static @Nullable DirectoryLock lock(Disk disk, Path dataDir) throws IOException {
    return disk.isShared() ? DirectoryLock.acquire(dataDir) : null;
  }

  private static Id readId(Disk disk, Path dataDir, int brokerId, String clusterId)
      throws IOException {
    if (!isFormatted(disk, dataDir)
        && (!disk.exists(dataDir) || dataEntries(disk, dataDir).isEmpty())) {
      throw rejected(
          "Data directory %s is not formatted. If the cluster exists, run `bin/millrace broker format --config FILE --join`. Omit --join only for a new cluster",
          dataDir);
    }
    ChecksummedProperties.Content content = idFile(disk, dataDir).load();
    if (content.status() instanceof Failure error) {
      throw reformatRequired(dataDir, brokerId, clusterId, error.message() + ". Check data.dir");
    }
    Map<String, String> values = content.values();
    requireOwner(dataDir, "broker", values.get("broker"), Integer.toString(brokerId));
    requireOwner(dataDir, "cluster", values.get("cluster"), clusterId);
    try {
      UUID incarnation = UUID.fromString(values.getOrDefault("incarnation", ""));
      String voters = values.getOrDefault("voters", "missing");
      return new Id(
          new LocalBroker(requireNonNull(values.get("cluster")), brokerId, incarnation),
          voters.isEmpty()
              ? List.of()
              : Stream.of(voters.split(",")).map(Integer::valueOf).toList(),
          values.containsKey(MAY_FOUND));
    } catch (IllegalArgumentException e) {
      throw rejected("%s is invalid: %s", dataDir.resolve(DataLayout.BROKER_ID), values);
    }
  }

  private static void requireOwner(
      Path dataDir, String kind, @Nullable String stored, String configured) {
    if (!configured.isEmpty() && !configured.equals(stored)) {
      throw rejected(
          "Data directory %1$s belongs to %2$s %3$s, not %4$s. Correct %2$s.id or data.dir",
          dataDir, kind, stored, configured);
    }
  }

  /** Throws unless a data directory can have this cluster id. */
  public static void checkClusterId(String clusterId) {
    if (!clusterId.matches("[A-Za-z0-9._-]{1,64}")) {
      throw rejected(
          "Cluster id \"%s\" must be 1 to 64 letters, digits, '.', '-' or '_'", clusterId);
    }
  }

  private static void checkFormatArguments(String clusterId, int brokerId, List<Integer> voters) {
    checkClusterId(clusterId);
    if (brokerId < 1 || brokerId > BrokerConfig.MAX_BROKER_ID) {
      throw rejected("Broker id %s is outside 1..%s", brokerId, BrokerConfig.MAX_BROKER_ID);
    }
    if (!Set.of(0, 1, 3, 5).contains(voters.size()) || Set.copyOf(voters).size() != voters.size()) {
      throw rejected("Initial voters %s must be 1, 3 or 5 different broker ids", voters);
    }
  }

  private static void requireEmpty(Disk disk, Path dataDir) throws IOException {
    List<Path> data = dataEntries(disk, dataDir);
    if (!data.isEmpty()) {
      throw rejected(
          "Data directory %s is not empty (it contains %s). Format a new or empty directory",
          dataDir, data.get(0).getFileName());
    }
  }

  private static List<Path> dataEntries(Disk disk, Path dataDir) throws IOException {
    Path metadata = DataLayout.metadataLog(dataDir);
    boolean raftUnused = !disk.exists(metadata) || disk.list(metadata).isEmpty();
    return disk.list(dataDir).stream()
        .filter(entry -> !NOT_DATA.contains(entry.getFileName().toString()))
        .filter(entry -> !(raftUnused && entry.equals(DataLayout.raft(dataDir))))
        .toList();
  }

  private static MirroredProperties idFile(Disk disk, Path dataDir) {
    return new MirroredProperties(disk, dataDir.resolve(DataLayout.BROKER_ID));
  }

  private static DataDirectoryException rejected(String format, @Nullable Object... arguments) {
    return new DataDirectoryException(String.format(format, arguments));
  }
}
