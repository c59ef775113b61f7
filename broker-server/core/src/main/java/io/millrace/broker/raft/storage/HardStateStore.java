package io.millrace.broker.raft.storage;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Probe;
import io.millrace.broker.io.Disk;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.raft.message.GroupRecord;
import io.millrace.broker.raft.message.LastEntry;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.pools.RaftPools;
import java.io.IOException;
import java.nio.ByteBuffer;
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
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Persists the {@link HardState} of all replicas of a broker in an append-only file with two
 * identical copies, {@code votes.a} and {@code votes.b}.
 *
 * <p>Threading: thread-safe. One writer thread commits queued updates together, so simultaneous
 * elections share fsyncs.
 *
 * <p>Durability: each update returns after both copies are fsynced. They are written one after the
 * other, so a crash can tear only one.
 *
 * <p>If a write fails, it and all queued updates throw and are rolled back. <b>Faults are never
 * rolled back:</b> an unhealthy state or failed log fsync of a known group stays visible in {@link
 * #state} and is persisted as soon as possible. The file contents are unknown after a failed write,
 * so updates fail until both copies have been rewritten.
 */
public final class HardStateStore implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(HardStateStore.class);

  public static final String FILE_A = "votes.a";
  public static final String FILE_B = "votes.b";
  public static final short FORMAT_VERSION = HardStateFile.VERSION;
  private static final String NEW_SUFFIX = ".new";

  /** Delay between attempts to rewrite the files after a failed write. */
  private static final long RETRY_MILLIS = 1000;

  private record Change(GroupRecord.Builder record, CompletableFuture<Void> durable) {}

  private final Disk disk;
  private final Path directory;
  private final int fileBytes;

  /** The current state of each group, including queued updates. */
  @GuardedBy("this")
  private final Map<String, GroupRecord> states = new HashMap<>();

  /** The durable state of each group. Writer thread only. */
  private final Map<String, GroupRecord> written = new HashMap<>();

  @GuardedBy("this")
  private final List<Change> queue = new ArrayList<>();

  /** Groups with a fault that is not yet persisted. */
  @GuardedBy("this")
  private final Set<String> dirtyGroups = new HashSet<>();

  private final ScheduledExecutorService writer;

  /** Whether a retry of a failed write is scheduled. Writer thread only. */
  private boolean retryScheduled;

  @SuppressWarnings("NullAway.Init") // Set by load.
  private HardStateFile a;

  @SuppressWarnings("NullAway.Init") // Set by load.
  private HardStateFile b;

  private long sequence;
  private boolean needsRewrite; // Writer thread only.
  private String lastError = ""; // Writer thread only.

  @GuardedBy("this")
  private boolean closed;

  private HardStateStore(Disk disk, Path directory, int fileBytes, BrokerExecutors executors) {
    this.disk = disk;
    this.directory = directory;
    this.fileBytes = fileBytes;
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
    HardStateStore store = new HardStateStore(disk, directory, fileBytes, executors);
    store.load();
    store.writer.execute(store::scheduleRetryIfNeeded);
    return store;
  }

  /** Returns a file's format version, or -1 if it has no valid header. */
  public static int formatOf(Disk disk, Path path) throws IOException {
    return FileHeader.read(disk, path, HardStateFile.MAGIC);
  }

  private void load() throws IOException {
    Path pathA = directory.resolve(FILE_A);
    Path pathB = directory.resolve(FILE_B);
    HardStateFile.Content contentA = HardStateFile.read(disk, pathA);
    HardStateFile.Content contentB = HardStateFile.read(disk, pathB);
    if (!contentA.clean() && !contentB.clean()) {
      throw new HardStateLostException(
          "both "
              + pathA
              + " and "
              + pathB
              + " are missing or corrupt, so this broker's replicas could vote twice and"
              + " must not start");
    }
    // A clean copy has every acknowledged update. If both are clean, either may be one write ahead.
    boolean useA =
        contentA.clean()
            && (!contentB.clean() || contentA.lastSequence() >= contentB.lastSequence());
    HardStateFile.Content best = useA ? contentA : contentB;
    best.records().forEach(record -> apply(record, written));
    synchronized (this) {
      states.putAll(written);
    }
    sequence = best.lastSequence();
    if (contentA.clean()
        && contentB.clean()
        && contentA.end() == contentB.end()
        && contentA.lastSequence() == contentB.lastSequence()) {
      a = HardStateFile.open(disk, pathA, contentA);
      b = HardStateFile.open(disk, pathB, contentB);
    } else {
      LOG.warn("Hard state copies differ; rebuilding both from {}", useA ? pathA : pathB);
      repair(best, useA);
    }
  }

  /** Rebuilds the bad copy first, so that one intact copy always exists. */
  private void repair(HardStateFile.Content good, boolean isA) throws IOException {
    try {
      rewrite(written, isA);
    } catch (NotRewrittenException e) {
      Path pathA = directory.resolve(FILE_A);
      Path pathB = directory.resolve(FILE_B);
      LOG.warn("{}; overwriting {} in place instead", e.getMessage(), isA ? pathB : pathA);
      HardStateFile.copy(disk, isA ? pathA : pathB, isA ? pathB : pathA);
      disk.syncDirectory(directory);
      a = HardStateFile.open(disk, pathA, good);
      b = HardStateFile.open(disk, pathB, good);
    }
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
    await(change(group, record -> record.setTerm(term).setVotedFor(votedFor)));
  }

  /** Records whether the replica acknowledges entries before it has fsynced them. */
  public void saveAcksBeforeFsync(String group, boolean acksBeforeFsync) throws IOException {
    await(change(group, record -> record.setAcksBeforeFsync(acksBeforeFsync)));
  }

  /** Sets the health. Becoming healthy also revokes any permission to lose data. */
  public void saveHealth(String group, StoredHealth health, String reason) throws IOException {
    await(
        change(
            group,
            record -> {
              record.setHealth(health).setReason(reason).clearCorruptIndex();
              if (health == StoredHealth.STORED_OK) {
                record.clearLossPermittedFrom().clearStoppedAt().clearKnownNextOffset();
              }
            }));
  }

  /** Records that replicas may have lost acknowledged entries, and must resync. */
  public void saveIncomplete(
      Predicate<String> groups, ToLongFunction<String> knownNextOffset, String reason)
      throws IOException {
    List<CompletableFuture<Void>> all = new ArrayList<>();
    synchronized (this) {
      for (String group : states.keySet().stream().filter(groups).toList()) {
        StoredHealth health =
            state(group).isJoining() ? StoredHealth.STORED_JOINING : StoredHealth.STORED_NO_VOTE;
        long known = Math.max(state(group).knownNextOffset(), knownNextOffset.applyAsLong(group));
        all.add(
            change(
                group,
                record -> record.setHealth(health).setReason(reason).setKnownNextOffset(known)));
      }
    }
    for (CompletableFuture<Void> one : all) {
      await(one);
    }
  }

  /** Records that the log entry at {@code index} is unreadable. */
  public void saveCorruption(String group, long index, String reason) throws IOException {
    await(
        change(
            group,
            record ->
                record
                    .setHealth(StoredHealth.STORED_CORRUPT)
                    .setCorruptIndex(index)
                    .setReason(reason)));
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

  /**
   * Records that a log fsync failed, so that entries after {@code point} are truncated even if a
   * later process finds them in the page cache. The lowest of several failures applies.
   */
  public void saveSyncFailure(String group, RecoveryPoint point) throws IOException {
    await(change(group, record -> setSyncFailure(group, record, point)));
  }

  /**
   * Records that a replica must resync, and how far it may have acknowledged. This is one write,
   * because a crash between two would leave a replica that neither votes nor knows where it has
   * stopped. It could then not resync without a leader.
   *
   * @param stoppedAt see {@link HardState#stoppedAt}
   * @param syncFailedAfter as for {@link #saveSyncFailure}, or null if no fsync has failed
   */
  public void saveNeedsResync(
      String group,
      String reason,
      @Nullable LastEntry stoppedAt,
      @Nullable RecoveryPoint syncFailedAfter)
      throws IOException {
    await(
        change(
            group,
            record -> {
              record.setHealth(StoredHealth.STORED_SUSPECT).setReason(reason).clearCorruptIndex();
              if (stoppedAt != null) {
                record.setStoppedAt(stoppedAt);
              }
              if (syncFailedAfter != null) {
                setSyncFailure(group, record, syncFailedAfter);
              }
            }));
  }

  private void setSyncFailure(String group, GroupRecord.Builder record, RecoveryPoint point) {
    HardState state = state(group);
    if (!state.syncFailed() || point.index() < state.syncFailedAfter()) {
      setRecoveryPoint(record.setSyncFailedFrom(point.index() + 1), point);
    }
  }

  /**
   * Truncates the entries affected by a recorded fsync failure, if any, then clears the failure.
   */
  public void truncateAfterSyncFailure(String group, PartitionLog log) throws IOException {
    HardState state = state(group);
    if (state.syncFailed()) {
      long lastKept = Math.max(state.syncFailedAfter(), log.firstIndex() - 1);
      if (lastKept < log.lastIndex()) {
        LOG.warn("Truncating {} to index {} after a failed write", log.directory(), lastKept);
        log.truncateSuffix(lastKept);
      }
      clearSyncFailure(group);
    }
  }

  void clearSyncFailure(String group) throws IOException {
    await(change(group, GroupRecord.Builder::clearSyncFailedFrom));
  }

  /** Saves the scrubber's position, unless the replica has been removed. See {@link HardState}. */
  public void saveScrubProgress(String group, long segment, long lastScrubMillis)
      throws IOException {
    await(
        changeIf(
            () -> contains(group),
            group,
            record -> record.setScrubbedSegment(segment).setLastScrubMillis(lastScrubMillis)));
  }

  /**
   * Records that an operator accepts the loss of unrecoverable records from an offset on. Has no
   * effect on a healthy replica.
   */
  public void savePermittedLoss(String group, long fromOffset) throws IOException {
    await(
        changeIf(
            () -> !state(group).isHealthy(),
            group,
            record -> record.setLossPermittedFrom(fromOffset + 1)));
  }

  /** Deletes the states of replicas that have been permanently removed from this broker. */
  public void remove(String... groups) throws IOException {
    List<CompletableFuture<Void>> all = new ArrayList<>();
    for (String group : groups) {
      all.add(change(group, record -> record.clear().setRemoved(true)));
    }
    await(CompletableFuture.allOf(all.toArray(CompletableFuture<?>[]::new)));
  }

  private synchronized CompletableFuture<Void> changeIf(
      BooleanSupplier condition, String group, Consumer<GroupRecord.Builder> update) {
    return condition.getAsBoolean()
        ? change(group, update)
        : CompletableFuture.completedFuture(null);
  }

  private synchronized CompletableFuture<Void> change(
      String group, Consumer<GroupRecord.Builder> update) {
    GroupRecord.Builder record = state(group).record().toBuilder();
    update.accept(record);
    apply(record.setGroup(group).build(), states);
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
    if (!retryScheduled && (needsRewrite || !dirtyGroups.isEmpty())) {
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
      if (!batch.isEmpty() || needsRewrite) {
        write(batch);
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

  private void write(List<Change> batch) throws IOException {
    List<GroupRecord> records = new ArrayList<>(batch.size());
    for (Change change : batch) {
      records.add(change.record().setSequence(sequence + records.size() + 1).build());
    }
    ByteBuffer encoded = HardStateFile.encode(records);
    if (!needsRewrite && a.hasSpaceFor(encoded.remaining()) && b.hasSpaceFor(encoded.remaining())) {
      needsRewrite = true;
      sequence += records.size();
      a.append(encoded);
      b.append(encoded);
      needsRewrite = false;
    } else {
      Map<String, GroupRecord> all = new HashMap<>(written);
      records.forEach(record -> apply(record, all));
      rewrite(all, false);
    }
    records.forEach(record -> apply(record, written));
    lastError = "";
  }

  /** Creating the replacement files failed. The existing files are unchanged. */
  private static final class NotRewrittenException extends IOException {
    private static final long serialVersionUID = 1;

    NotRewrittenException(IOException cause) {
      super("cannot create new hard state files: " + cause.getMessage(), cause);
    }
  }

  /** Fails and rolls back the batch and all queued updates, which may depend on it. */
  private synchronized void reject(List<Change> batch, Exception cause) {
    batch.addAll(queue);
    queue.clear();
    for (Change change : batch) {
      String group = change.record().getGroup();
      GroupRecord stored = written.get(group);
      GroupRecord rejected = states.remove(group);
      dirtyGroups.remove(group);
      if (stored != null) {
        GroupRecord rolledBack = rejected == null ? stored : withFaults(stored, rejected);
        states.put(group, rolledBack);
        if (!rolledBack.equals(stored)) {
          dirtyGroups.add(group);
        }
      }
    }
    batch.forEach(change -> change.durable().completeExceptionally(cause));
  }

  private static GroupRecord withFaults(GroupRecord stored, GroupRecord rejected) {
    GroupRecord.Builder result = stored.toBuilder();
    if (rejected.getHealth() != StoredHealth.STORED_OK) {
      result
          .setHealth(rejected.getHealth())
          .setReason(rejected.getReason())
          .setCorruptIndex(rejected.getCorruptIndex());
    }
    if (rejected.getSyncFailedFrom() != 0) {
      result
          .setSyncFailedFrom(rejected.getSyncFailedFrom())
          .setRecoveryIndex(rejected.getRecoveryIndex())
          .setRecoverySegment(rejected.getRecoverySegment())
          .setRecoveryPosition(rejected.getRecoveryPosition());
    }
    return result.build();
  }

  /**
   * Compacts the file to one record per group. Both new files are fsynced before either is renamed,
   * so a full disk changes nothing and a complete copy always exists.
   */
  private void rewrite(Map<String, GroupRecord> all, boolean bFirst) throws IOException {
    List<GroupRecord> records = new ArrayList<>();
    for (GroupRecord record : all.values()) {
      records.add(record.toBuilder().setSequence(sequence + records.size() + 1).build());
    }
    HardStateFile freshA = null;
    HardStateFile freshB;
    try {
      freshA = HardStateFile.create(disk, temporaryPath(FILE_A), records, fileBytes);
      freshB = HardStateFile.create(disk, temporaryPath(FILE_B), records, fileBytes);
    } catch (IOException e) {
      deleteTemporaryFiles(freshA, e);
      throw new NotRewrittenException(e);
    }
    needsRewrite = true; // Until both renames are durable.
    sequence += records.size();
    closeReplaced(a);
    closeReplaced(b);
    a = freshA;
    b = freshB;
    for (String name : bFirst ? List.of(FILE_B, FILE_A) : List.of(FILE_A, FILE_B)) {
      disk.rename(temporaryPath(name), directory.resolve(name));
      disk.syncDirectory(directory);
    }
    needsRewrite = false;
  }

  private static void closeReplaced(@Nullable HardStateFile old) {
    try {
      if (old != null) {
        old.close();
      }
    } catch (IOException e) {
      LOG.warn("Failed to close a replaced hard state file: {}", e.getMessage());
    }
  }

  private Path temporaryPath(String name) {
    return directory.resolve(name + NEW_SUFFIX);
  }

  private void deleteTemporaryFiles(@Nullable HardStateFile freshA, IOException cause) {
    try {
      if (freshA != null) {
        freshA.close();
      }
      disk.deleteIfExists(temporaryPath(FILE_A));
      disk.deleteIfExists(temporaryPath(FILE_B));
    } catch (IOException e) {
      cause.addSuppressed(e);
    }
  }

  private static void setRecoveryPoint(GroupRecord.Builder record, RecoveryPoint point) {
    record
        .setRecoveryIndex(point.index())
        .setRecoverySegment(point.segmentFirstIndex())
        .setRecoveryPosition(point.position());
  }

  private static void apply(GroupRecord record, Map<String, GroupRecord> latest) {
    if (record.getRemoved()) {
      latest.remove(record.getGroup());
    } else {
      latest.put(record.getGroup(), record);
    }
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
    a.close();
    b.close();
  }
}
