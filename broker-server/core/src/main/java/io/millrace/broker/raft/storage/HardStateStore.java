package io.millrace.broker.raft.storage;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Probe;
import io.millrace.broker.io.Disk;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.raft.message.GroupRecord;
import io.millrace.pools.RaftPools;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.ToLongFunction;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps the {@link HardState} of all replicas of a broker, and persists it in {@link
 * HardStateFiles}.
 *
 * <p>Threading: thread-safe. One writer thread commits queued updates together, so simultaneous
 * elections share fsyncs.
 *
 * <p>Durability: each update returns after both copies are fsynced.
 *
 * <p>If a write fails, it and all queued updates throw and are rolled back. <b>Faults are never
 * rolled back:</b> an unhealthy state or failed log fsync of a known group stays visible in {@link
 * #state} and is persisted as soon as possible.
 */
public final class HardStateStore implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(HardStateStore.class);

  public static final String FILE_A = HardStateFiles.FILE_A;
  public static final String FILE_B = HardStateFiles.FILE_B;
  public static final short FORMAT_VERSION = HardStateFile.VERSION;

  /** Delay between attempts to rewrite the files after a failed write. */
  private static final long RETRY_MILLIS = 1000;

  private record Change(GroupRecord.Builder record, CompletableFuture<Void> durable) {}

  /** Writer thread only. */
  private final HardStateFiles files;

  /** The current state of each group, including queued updates. */
  @GuardedBy("this")
  private final Map<String, GroupRecord> states = new HashMap<>();

  @GuardedBy("this")
  private final List<Change> queue = new ArrayList<>();

  /** Groups with a fault that is not yet persisted. */
  @GuardedBy("this")
  private final Set<String> dirtyGroups = new HashSet<>();

  private final ScheduledExecutorService writer;

  /** Whether a retry of a failed write is scheduled. Writer thread only. */
  private boolean retryScheduled;

  private String lastError = ""; // Writer thread only.

  @GuardedBy("this")
  private boolean closed;

  private HardStateStore(HardStateFiles files, BrokerExecutors executors) {
    this.files = files;
    states.putAll(files.written());
    this.writer = executors.newBackgroundScheduler("hard-state", 1);
  }

  /** Creates an empty store in a newly formatted directory. */
  public static void create(Disk disk, Path directory) throws IOException {
    create(disk, directory, HardStateFile.PREALLOCATED_BYTES);
  }

  static void create(Disk disk, Path directory, int fileBytes) throws IOException {
    HardStateFile.create(disk, directory.resolve(FILE_A), List.of(), fileBytes).close();
    HardStateFile.create(disk, directory.resolve(FILE_B), List.of(), fileBytes).close();
    disk.syncDirectory(directory);
  }

  /**
   * Opens the store. A missing, torn or corrupt copy is rebuilt from the other.
   *
   * @throws HardStateLostException if both copies are missing or corrupt
   */
  public static HardStateStore open(Disk disk, Path directory, BrokerExecutors executors)
      throws IOException {
    return open(disk, directory, executors, HardStateFile.PREALLOCATED_BYTES);
  }

  /** Opens the store with a custom preallocation size, so that tests can force compaction. */
  static HardStateStore open(Disk disk, Path directory, BrokerExecutors executors, int fileBytes)
      throws IOException {
    HardStateStore store =
        new HardStateStore(new HardStateFiles(disk, directory, fileBytes), executors);
    store.writer.execute(store::scheduleRetryIfNeeded);
    return store;
  }

  /** Returns a file's format version, or -1 if it has no valid header. */
  public static int formatOf(Disk disk, Path path) throws IOException {
    return FileHeader.read(disk, path, HardStateFile.MAGIC);
  }

  /** Returns a Raft group's state, or {@link HardState#NEW} if the group is unknown. */
  public synchronized HardState state(String group) {
    return states.containsKey(group) ? new HardState(states.get(group)) : HardState.NEW;
  }

  /** Returns whether all known faults have been persisted. */
  public synchronized boolean isSettled() {
    return dirtyGroups.isEmpty();
  }

  public synchronized boolean contains(String group) {
    return states.containsKey(group);
  }

  public void saveVote(String group, long term, String votedFor) throws IOException {
    update(group, record -> record.setTerm(term).setVotedFor(votedFor));
  }

  /** Records whether the replica acknowledges entries before it has fsynced them. */
  public void saveAcksBeforeFsync(String group, boolean acksBeforeFsync) throws IOException {
    update(group, record -> record.setAcksBeforeFsync(acksBeforeFsync));
  }

  /** Returns the way to change a replica's health. */
  public Damage damage(String group) {
    return new Damage(this, group);
  }

  /**
   * Like {@link Damage#lostEntries} for many replicas, with offsets that their logs had reached.
   */
  public void saveIncomplete(
      Predicate<String> groups, ToLongFunction<String> knownNextOffset, String reason)
      throws IOException {
    List<CompletableFuture<Void>> all = new ArrayList<>();
    synchronized (this) {
      for (String group : states.keySet().stream().filter(groups).toList()) {
        long known = Math.max(state(group).knownNextOffset(), knownNextOffset.applyAsLong(group));
        all.add(
            change(group, record -> Damage.lostEntries(record, reason).setKnownNextOffset(known)));
      }
    }
    for (CompletableFuture<Void> one : all) {
      await(one);
    }
  }

  /** Saves the recovery points of several logs together. */
  public void saveRecoveryPoints(Map<String, RecoveryPoint> points) throws IOException {
    saveRecoveryPoints(points.keySet(), points::get);
  }

  /**
   * Saves the recovery points of logs that are in use.
   *
   * @param pointOf evaluated under the store's lock. A value read earlier could overwrite a
   *     recovery point that a concurrent truncation has lowered.
   */
  public void saveRecoveryPoints(Collection<String> groups, Function<String, RecoveryPoint> pointOf)
      throws IOException {
    List<CompletableFuture<Void>> all = new ArrayList<>();
    for (String group : groups) {
      all.add(change(group, record -> setRecoveryPoint(record, pointOf.apply(group))));
    }
    for (CompletableFuture<Void> one : all) {
      await(one);
    }
  }

  /** Saves the scrubber's position, unless the replica has been removed. See {@link HardState}. */
  public void saveScrubProgress(String group, long segment, long lastScrubMillis)
      throws IOException {
    updateIf(
        () -> contains(group),
        group,
        record -> record.setScrubbedSegment(segment).setLastScrubMillis(lastScrubMillis));
  }

  /** Deletes the states of replicas that have been permanently removed from this broker. */
  public void remove(String... groups) throws IOException {
    List<CompletableFuture<Void>> all = new ArrayList<>();
    for (String group : groups) {
      all.add(change(group, record -> record.clear().setRemoved(true)));
    }
    await(CompletableFuture.allOf(all.toArray(CompletableFuture<?>[]::new)));
  }

  /** Durably changes a group's record. The update runs under the store's lock. */
  void update(String group, Consumer<GroupRecord.Builder> update) throws IOException {
    await(change(group, update));
  }

  /** Like {@link #update}, if a condition holds under the same lock. */
  void updateIf(BooleanSupplier condition, String group, Consumer<GroupRecord.Builder> update)
      throws IOException {
    CompletableFuture<Void> durable;
    synchronized (this) {
      if (!condition.getAsBoolean()) {
        return;
      }
      durable = change(group, update);
    }
    await(durable);
  }

  private synchronized CompletableFuture<Void> change(
      String group, Consumer<GroupRecord.Builder> update) {
    GroupRecord.Builder record = state(group).record().toBuilder();
    update.accept(record);
    HardStateFiles.apply(record.setGroup(group).build(), states);
    CompletableFuture<Void> durable = new CompletableFuture<>();
    if (closed) {
      durable.completeExceptionally(new IOException("the hard state store is closed"));
    } else {
      queue.add(new Change(record, durable));
    }
    return durable;
  }

  private void await(CompletableFuture<Void> durable) throws IOException {
    writer.execute(this::writeQueued);
    RaftPools.beforeBlocking();
    try {
      Platform.current().join(durable);
    } catch (CompletionException e) {
      Throwable cause = requireNonNull(e.getCause());
      throw new IOException("cannot persist Raft hard state: " + cause.getMessage(), cause);
    }
  }

  /** Does nothing if an earlier batch has taken the caller's update along. */
  private void writeQueued() {
    synchronized (this) {
      if (queue.isEmpty()) {
        return;
      }
    }
    writeBatch();
  }

  private void writeBatch() {
    List<Change> batch = takeBatch();
    try {
      commit(batch);
    } catch (Error e) {
      // Release the waiting threads, so that the broker can stop.
      synchronized (this) {
        closed = true;
        reject(batch, new IOException("the hard state store is closed"));
      }
      throw e;
    }
    scheduleRetryIfNeeded();
  }

  private synchronized void scheduleRetryIfNeeded() {
    if (!retryScheduled && (files.needsRewrite() || !dirtyGroups.isEmpty())) {
      retryScheduled = true;
      writer.schedule(
          () -> {
            retryScheduled = false;
            writeBatch();
          },
          RETRY_MILLIS,
          TimeUnit.MILLISECONDS);
    }
  }

  /** Returns the queued updates, after those that an earlier write has failed to store. */
  private synchronized List<Change> takeBatch() {
    List<Change> batch = new ArrayList<>();
    dirtyGroups.retainAll(states.keySet());
    for (String group : dirtyGroups) {
      batch.add(new Change(state(group).record().toBuilder(), new CompletableFuture<>()));
    }
    batch.addAll(queue);
    queue.clear();
    return batch;
  }

  private void commit(List<Change> batch) {
    try {
      if (!batch.isEmpty() || files.needsRewrite()) {
        files.write(batch.stream().map(Change::record).toList());
        lastError = "";
      }
      synchronized (this) {
        dirtyGroups.clear();
      }
      batch.forEach(change -> change.durable().complete(null));
    } catch (IOException | RuntimeException e) {
      if (!e.toString().equals(lastError)) {
        lastError = e.toString();
        Probe.mark(Mark.FAILED_HARD_STATE);
        LOG.error("Failed to persist Raft hard state: {}", lastError);
      }
      reject(batch, e);
    }
  }

  /** Fails and rolls back the batch and all queued updates, which may depend on it. */
  private synchronized void reject(List<Change> batch, Exception cause) {
    batch.addAll(queue);
    queue.clear();
    for (Change change : batch) {
      String group = change.record().getGroup();
      GroupRecord stored = files.written().get(group);
      GroupRecord rejected = states.remove(group);
      dirtyGroups.remove(group);
      if (stored != null) {
        GroupRecord rolledBack = rejected == null ? stored : Damage.withFaults(stored, rejected);
        states.put(group, rolledBack);
        if (!rolledBack.equals(stored)) {
          dirtyGroups.add(group);
        }
      }
    }
    batch.forEach(change -> change.durable().completeExceptionally(cause));
  }

  static void setRecoveryPoint(GroupRecord.Builder record, RecoveryPoint point) {
    record
        .setRecoveryIndex(point.index())
        .setRecoverySegment(point.segmentFirstIndex())
        .setRecoveryPosition(point.position());
  }

  /** Writes the queued updates and closes the files. */
  @Override
  public void close() throws IOException {
    synchronized (this) {
      closed = true;
    }
    writer.execute(this::writeBatch);
    writer.shutdown();
    try {
      writer.awaitTermination(10, TimeUnit.SECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    files.close();
  }
}
