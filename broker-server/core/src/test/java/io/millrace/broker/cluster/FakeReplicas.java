package io.millrace.broker.cluster;

import io.millrace.broker.cluster.metadata.state.ReplicaId;
import java.io.IOException;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Fake replicas with a disk that survives crashes. It can crash around any step, and fails the test
 * if a former voter starts without its data.
 */
final class FakeReplicas implements LocalReplicas {

  /** A simulated crash, which production code must not catch. */
  static final class Killed extends Error {
    private static final long serialVersionUID = 1L;
  }

  /** The durable state of a directory. */
  private static final class Directory {
    boolean identity;
    boolean log;
    boolean foreign;
  }

  private final Map<ReplicaId, Directory> disk = new TreeMap<>();
  private final Map<ReplicaId, Directory> quarantined = new TreeMap<>();
  private final Map<ReplicaId, Directory> gone = new TreeMap<>();
  private final Set<ReplicaId> running = new TreeSet<>();
  // Replicas that have ever joined their Raft group. Used only for assertions.
  private final Set<ReplicaId> everStarted = new HashSet<>();
  final Map<ReplicaId, String> marks = new HashMap<>();
  final Map<ReplicaId, IOException> startFailures = new HashMap<>();
  volatile int starts;
  int deletions;
  Runnable onDelete = () -> {};
  boolean ledElsewhere;

  /** Steps until the process dies; negative = never. Each step counts twice: before and after. */
  int killAt = -1;

  private int points;

  private void point() {
    if (killAt >= 0 && points++ == killAt) {
      throw new Killed();
    }
  }

  /** A point at which the process may crash. */
  void commandPoint() {
    point();
  }

  /** A new process on the same disk. */
  void restart() {
    running.clear();
    marks.clear();
    killAt = -1;
    points = 0;
  }

  void wipe(ReplicaId id) {
    disk.remove(id);
  }

  void empty(ReplicaId id) {
    disk.put(id, new Directory());
  }

  void plant(ReplicaId id) {
    Directory directory = new Directory();
    directory.identity = true;
    directory.log = true;
    disk.put(id, directory);
  }

  void makeForeign(ReplicaId id) {
    plant(id);
    disk.get(id).foreign = true;
  }

  Set<ReplicaId> quarantined() {
    return new TreeSet<>(quarantined.keySet());
  }

  boolean everStarted(ReplicaId id) {
    return everStarted.contains(id);
  }

  boolean hasData(ReplicaId id) {
    Directory directory = disk.get(id);
    return directory != null && directory.log;
  }

  @Override
  public Set<ReplicaId> running() {
    return new TreeSet<>(running);
  }

  @Override
  public Set<ReplicaId> directories() {
    return new TreeSet<>(disk.keySet());
  }

  @Override
  public DirectoryState directory(ReplicaId id) {
    Directory directory = disk.get(id);
    if (directory == null) {
      // All replicas of a partition use the same path.
      return disk.entrySet().stream()
              .anyMatch(
                  e ->
                      e.getKey().raftGroupName().equals(id.raftGroupName())
                          && e.getValue().identity)
          ? DirectoryState.FOREIGN
          : DirectoryState.MISSING;
    }
    if (!directory.identity) {
      return DirectoryState.EMPTY;
    }
    return directory.foreign ? DirectoryState.FOREIGN : DirectoryState.PRESENT;
  }

  @Override
  public Map<ReplicaId, Exception> createDirectories(Collection<ReplicaId> ids) {
    ids.forEach(this::createDirectory);
    return Map.of();
  }

  @Override
  public boolean recreateLost(ReplicaId id) {
    return false;
  }

  @Override
  public boolean adoptRestored(ReplicaId id) {
    return false;
  }

  void createDirectory(ReplicaId id) {
    point();
    Directory directory = new Directory();
    disk.put(id, directory);
    point();
    directory.identity = true;
    point();
  }

  @Override
  public void start(Start replica) throws IOException {
    ReplicaId id = replica.id();
    point();
    if (startFailures.containsKey(id)) {
      throw startFailures.get(id);
    }
    Directory directory = disk.get(id);
    if (directory == null || !directory.identity) {
      throw new AssertionError("started without a directory: " + id);
    }
    if (everStarted.contains(id) && !directory.log) {
      throw new AssertionError("a replica that took part before starts empty: " + id);
    }
    if (!running.add(id)) {
      throw new AssertionError("started twice: " + id);
    }
    starts++;
    everStarted.add(id);
    directory.log = true;
    marks.remove(id);
    point();
  }

  @Override
  public void stopAndQuarantine(ReplicaId id) {
    point();
    running.remove(id);
    marks.remove(id);
    point();
    Directory directory = disk.remove(id);
    if (directory != null) {
      quarantined.put(id, directory);
    }
    point();
  }

  @Override
  public void stopAndDelete(Collection<ReplicaId> ids) {
    ids.forEach(this::stopAndDelete);
  }

  private void stopAndDelete(ReplicaId id) {
    onDelete.run();
    point();
    running.remove(id);
    marks.remove(id);
    point();
    Directory directory = disk.remove(id);
    if (directory != null) {
      gone.put(id, directory);
    }
    point();
    boolean wasGone = gone.remove(id) != null;
    if (quarantined.remove(id) != null || wasGone) {
      deletions++;
    }
    point();
  }

  @Override
  public void discard(ReplicaId id) {
    point();
    running.remove(id);
    point();
    if (disk.remove(id) != null) {
      deletions++;
    }
    everStarted.remove(id);
    point();
  }

  @Override
  public boolean isLedElsewhere(ReplicaId id) {
    return ledElsewhere;
  }

  @Override
  public void markNotStarted(ReplicaId id, String topic, String reason) {
    marks.put(id, topic + ": " + reason);
  }

  @Override
  public void forgetNotStarted(ReplicaId id) {
    marks.remove(id);
  }
}
