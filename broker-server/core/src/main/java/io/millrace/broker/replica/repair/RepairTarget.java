package io.millrace.broker.replica.repair;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFailedException;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.RecoveryPoint;
import io.millrace.broker.log.compacted.CompactedFile;
import io.millrace.broker.log.inspect.LogInspector;
import io.millrace.broker.log.repair.LogSalvage;
import io.millrace.broker.log.repair.SegmentRepair;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.Damage;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.LogEnd;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.protocol.batch.BatchHeader;
import io.millrace.protocol.message.ReplicaFetchRequest;
import io.millrace.protocol.message.ResyncStatus;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.NoSuchFileException;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.atomic.AtomicLong;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The stopped replica that a {@link RepairJob} works on. Gives both repair strategies access to its
 * log, its hard state and its peers, and records their progress.
 *
 * <p>Durability: the log is opened without fsync on append, because the replica acknowledges
 * nothing during a repair. Every failed fsync is recorded in the hard state, so that the affected
 * entries are truncated and fetched again.
 *
 * <p>Threading: used under the job's lock, except for cancellation and status queries.
 */
final class RepairTarget {

  private static final Logger LOG = LoggerFactory.getLogger(RepairTarget.class);

  private static final int FETCH_BYTES = 1 << 20;

  final RepairContext context;
  final ReplicaSpec spec;
  final GroupMetadata metadata;
  final LogInspector inspector;
  final SegmentRepair segments;
  final LogSalvage salvage;

  private final LogListener listener;
  private final RepairPeers peers;
  private final AtomicLong copiedBytes = new AtomicLong();
  private volatile @Nullable PartitionLog log;
  private volatile ResyncStatus status = ResyncStatus.newBuilder().setStep("starting").build();
  private volatile boolean cancelled;

  RepairTarget(
      RepairContext context,
      ReplicaSpec spec,
      LogListener listener,
      RepairPeers peers,
      GroupMetadata metadata) {
    this.metadata = metadata;
    this.context = context;
    this.spec = spec;
    this.listener = listener;
    this.peers = peers;
    this.inspector =
        new LogInspector(context.disk(), spec.directory(), spec.identity(), this::throttle);
    this.segments = new SegmentRepair(inspector, spec.logConfig().segmentBytes());
    this.salvage = new LogSalvage(inspector, segments);
  }

  HardState state() {
    return context.hardState().state(spec.groupId());
  }

  Damage damage() {
    return context.hardState().damage(spec.groupId());
  }

  /** Returns the end of the log, which must be open. */
  LogEnd end() throws IOException {
    return CheckpointStore.endOf(context.disk(), log());
  }

  CheckpointStore checkpoints() throws IOException {
    return CheckpointStore.open(context.disk(), spec.directory());
  }

  /** Returns the end offset of the stored compacted file, or 0 if no readable one exists. */
  long compactedEnd() throws IOException {
    try (var file =
        new CompactedFile(context.disk(), spec.directory().resolve(CompactedFile.NAME))) {
      return file.info().getEndOffset();
    } catch (NoSuchFileException | CompactedFile.CorruptException e) {
      return 0;
    }
  }

  /** Returns the log, or null if it is closed. */
  @Nullable PartitionLog logIfOpen() {
    return log;
  }

  /** Returns the log, which must be open. */
  PartitionLog log() {
    return requireNonNull(log);
  }

  /**
   * Opens the log as a normal start would.
   *
   * @throws CorruptLogException if entries up to the recovery point are unreadable
   */
  void open(boolean cacheLost) throws IOException {
    open(new RecoveryHint(checkpoints().newestIndex(), state().recoveryPoint(), cacheLost));
  }

  private void open(RecoveryHint hint) throws IOException {
    LogConfig config = new LogConfig(FsyncPolicy.OS, 0, spec.logConfig().segmentBytes());
    try {
      log =
          PartitionLog.open(
              context.disk(), spec.directory(), spec.identity(), config, hint, listener);
    } catch (LogFailedException e) {
      saveSyncFailure(checkpoints().durablePoint(e.lastSynced()));
      throw e;
    }
  }

  /** Removes the first corrupt entry and all later ones, then opens the log. */
  void openIntactPrefix() throws IOException {
    resetRecoveryPoint();
    HardState state = state();
    salvage.run(state.syncFailed() ? state.syncFailedAfter() : LogSalvage.ALL_SYNCED);
    open(RecoveryHint.NONE);
  }

  /** Quarantines the segments from {@code index} on, then reopens the log. */
  void quarantineFrom(long index) throws IOException {
    close();
    resetRecoveryPoint();
    salvage.quarantineFrom(index);
    open(RecoveryHint.NONE);
  }

  /** Must precede moving segments. Otherwise recovery would report their absence as corruption. */
  void resetRecoveryPoint() throws IOException {
    listener.lowerRecoveryPoint(RecoveryPoint.NONE);
  }

  /** Closes the log if it is open. Afterwards, {@link HardState#syncFailed} is up to date. */
  void close() {
    PartitionLog closing = log;
    if (closing == null) {
      return;
    }
    log = null;
    saveIfSyncFailed(closing);
    try {
      closing.close();
    } catch (IOException e) {
      LOG.warn("{}: failed to close the log: {}", spec.displayName(), e.getMessage());
      saveIfSyncFailed(closing);
    }
  }

  private void saveIfSyncFailed(PartitionLog closing) {
    if (closing.durabilityUnknown()) {
      saveSyncFailure(closing.recoveryPoint());
    }
  }

  private void saveSyncFailure(RecoveryPoint point) {
    try {
      damage().syncFailed(point);
    } catch (IOException e) {
      // The store keeps the fault in memory and retries.
      LOG.error("{}: failed to persist the fsync failure flag", spec.displayName(), e);
    }
  }

  /** Returns a mutable set of the other brokers that may have a replica. */
  Set<Integer> otherBrokers() {
    Set<Integer> brokers = new TreeSet<>();
    PartitionEntry assignment = metadata.assignment();
    if (assignment == null) {
      brokers.addAll(peers.connected());
      spec.initialVoters().forEach(voter -> brokers.add(voter.broker()));
    } else {
      assignment.replicas().forEach(replica -> brokers.add(replica.broker()));
    }
    brokers.remove(spec.self().broker());
    return brokers;
  }

  /**
   * Returns the log state of each other broker that responds. A retired replica is left out: after
   * a forced recovery, it may return with later terms of a history that was given up.
   */
  List<PeerLog> queryPeers() throws IOException, InterruptedException {
    PartitionEntry assignment = metadata.assignment();
    return peers.states(spec.name(), otherBrokers()).stream()
        .filter(
            peer ->
                assignment == null
                    || !peer.present()
                    || !assignment.isRetired(peer.broker(), peer.generation()))
        .toList();
  }

  /** Returns the source's newest checkpoint, or null. */
  @Nullable Checkpoint fetchCheckpoint(PeerLog source) throws IOException, InterruptedException {
    return peers.checkpoint(source.broker(), spec.name(), FETCH_BYTES);
  }

  /**
   * Fetches entries and verifies the length, checksum and base offset of each.
   *
   * @param previousTerm term of the entry before {@code from}, or 0 at the start of the log
   * @param baseOffset expected base offset of the first entry
   * @return the entries, or an empty list if the source has not written them yet
   * @throws SourceChangedException if the source's log or leadership has changed
   */
  List<BatchEntry> fetch(PeerLog source, long from, long previousTerm, long baseOffset)
      throws IOException, InterruptedException {
    ReplicaFetchRequest request =
        ReplicaFetchRequest.newBuilder()
            .setGroup(spec.name())
            .setFromIndex(from)
            .setPreviousTerm(previousTerm)
            .setLeaderTerm(source.leader() ? source.term() : 0)
            .setMaxBytes(FETCH_BYTES)
            .build();
    RepairPeers.Entries response = send(source, request);
    List<BatchEntry> entries = new ArrayList<>();
    for (ByteBuffer batch :
        CopiedBatches.split(response.batches(), baseOffset, "broker " + source.broker())) {
      entries.add(
          new BatchEntry(from + entries.size(), BatchHeader.partitionLeaderEpoch(batch, 0), batch));
    }
    if (entries.size() != response.entries()) {
      throw invalidEntry(source, from, "the response declares another number of entries");
    }
    return entries;
  }

  /** Fetches a part of the source's compacted file; see {@link CompactedTransfer}. */
  ByteBuffer fetchCompacted(PeerLog source, long offset) throws IOException, InterruptedException {
    ReplicaFetchRequest request =
        ReplicaFetchRequest.newBuilder()
            .setGroup(spec.name())
            .setCompacted(source.compacted())
            .setCompactedOffset(offset)
            .build();
    return send(source, request).batches();
  }

  private RepairPeers.Entries send(PeerLog source, ReplicaFetchRequest request)
      throws IOException, InterruptedException {
    RepairPeers.Entries response = peers.fetch(source.broker(), request);
    if (response.changed()) {
      throw new SourceChangedException(source, "its log or leadership has changed");
    }
    copiedBytes.addAndGet(response.batches().remaining());
    throttle(response.batches().remaining());
    return response;
  }

  static IOException invalidEntry(PeerLog source, long index, String problem) {
    return new IOException("entry " + index + " from broker " + source.broker() + ": " + problem);
  }

  private void throttle(long bytes) throws IOException {
    if (cancelled) {
      throw new IOException("the repair was cancelled");
    }
    context.throttler().await(bytes, () -> cancelled);
  }

  /** Makes current and future fetches and scans fail. */
  void cancel() {
    cancelled = true;
    peers.cancel();
  }

  boolean isCancelled() {
    return cancelled;
  }

  /** Sets the step shown by {@code cluster status}. */
  void report(String step) {
    status = status.toBuilder().setStep(step).setFromBroker(0).build();
  }

  /** Reports what the repair waits for. */
  RepairJob.Outcome waitFor(String step) {
    report(step);
    return RepairJob.Outcome.WAIT;
  }

  void reportCopying(PeerLog source, long targetIndex) {
    status =
        ResyncStatus.newBuilder()
            .setStep("copying")
            .setFromBroker(source.broker())
            .setTargetIndex(targetIndex)
            .build();
  }

  ResyncStatus status() {
    ResyncStatus.Builder result = status.toBuilder().setCopiedBytes(copiedBytes.get());
    HardState state = state();
    if (state.lossPermitted()) {
      result.setStep(
          result.getStep() + " (loss is permitted from offset " + state.lossPermittedFrom() + ")");
    }
    PartitionLog open = log;
    return result.setNextIndex(open == null ? 0 : open.lastIndex() + 1).build();
  }
}
