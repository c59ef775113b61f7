package io.millrace.broker.replica.repair;

import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Probe;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.WriteBack;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.raft.storage.LogEnd;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The repair strategy for a log that may lack acknowledged entries: keep the prefix that matches a
 * source chosen by {@link ResyncPlanner}, then copy the rest of the source's log, its compacted
 * file and its checkpoint.
 *
 * <p>Entries are appended normally, so an interrupted resync leaves a valid log to resume from.
 */
final class Resync {

  private static final Logger LOG = LoggerFactory.getLogger(Resync.class);

  private static final long POLL_MILLIS = 5;
  private static final long STALL_TIMEOUT_NANOS = TimeUnit.SECONDS.toNanos(10);

  private final RepairTarget target;
  private final String name;

  Resync(RepairTarget target) {
    this.target = target;
    this.name = target.spec.displayName();
  }

  /** Opens the trustworthy prefix of the local log. */
  void openLog() throws IOException {
    HardState state = target.state();
    if (isIntact(state)) {
      try {
        target.open(true);
        removeUntrustedTail();
        return;
      } catch (CorruptLogException e) {
        target.close();
        target.damage().lostEntries("corrupt log: " + e.getMessage());
      }
    }
    target.openIntactPrefix();
    removeUntrustedTail();
  }

  /** Removes the entries after a failed fsync, and those from a corrupt term on. */
  private void removeUntrustedTail() throws IOException {
    target.damage().truncateAfterSyncFailure(target.log());
    if (target.otherBrokers().isEmpty()) {
      return; // No other log will be compared with this one.
    }
    OptionalLong impossible =
        TermCheck.firstImpossibleEntry(
            target.log(), target.checkpoints().newestIndex(), target.state().term());
    if (impossible.isPresent()) {
      Probe.mark(Mark.IMPOSSIBLE_TERM);
      long index = impossible.getAsLong();
      LOG.warn(
          "{}: entry {} cannot have term {}; removing it", name, index, target.log().termAt(index));
      removeEntriesAfter(index - 1);
    }
  }

  /** Returns whether at most the tail of the log is missing. */
  private static boolean isIntact(HardState state) {
    return state.isJoining() || state.health() == StoredHealth.STORED_SUSPECT;
  }

  /**
   * Returns whether a state machine can start from the open log, of which only the tail is lost.
   */
  boolean isGapFree() throws IOException {
    return target.state().health() == StoredHealth.STORED_SUSPECT && hasStart();
  }

  private boolean hasStart() throws IOException {
    PartitionLog log = target.log();
    return log.firstIndex() == 1
        || target.checkpoints().checkpoints().stream()
            .anyMatch(checkpoint -> ReplicaSource.matches(checkpoint, log));
  }

  /**
   * Copies the best of the peers' logs, if it reaches the floor and has something to add.
   *
   * @return whether the local log now has everything that the source had
   */
  boolean copyFrom(List<PeerLog> peers) throws IOException, InterruptedException {
    HardState state = target.state();
    LogEnd end = target.end();
    LogEnd needed = state.floor();
    if (isGapFree() && end.reaches(needed)) {
      needed = new LogEnd(end.term(), end.index() + 1);
    }
    PeerLog source = ResyncPlanner.chooseSource(peers, needed, state.lossPermitted());
    if (source != null) {
      removeDivergentEntries(describeLocalLog(), source);
      copyEntries(source, source.lastIndex());
    }
    copyCompacted(source, peers);
    if (source != null) {
      copyCheckpoint(source);
    }
    return source != null;
  }

  /** Accepts the loss of all entries before and after the local log. */
  void acceptLocalLog() throws IOException {
    target.checkpoints().quarantineAbove(target.log().lastIndex());
    if (target.log().firstStoredOffset() == target.log().logStartOffset()) {
      target.salvage.acceptLossBefore(target.log().firstIndex());
    }
  }

  private ResyncPlanner.LocalLog describeLocalLog() {
    PartitionLog log = target.log();
    return new ResyncPlanner.LocalLog(
        isIntact(target.state()), log.firstIndex(), log.lastIndex(), log.epochs());
  }

  private void removeDivergentEntries(ResyncPlanner.LocalLog local, PeerLog source)
      throws IOException {
    long common = ResyncPlanner.lastCommonIndex(local, source);
    if (ResyncPlanner.needsReset(local, source, common)) {
      resetLog(local, source);
      return;
    }
    target.checkpoints().quarantineAbove(common);
    if (common < local.lastIndex()) {
      Probe.mark(Mark.DIVERGENT_ENTRIES);
      LOG.warn("{}: entries after index {} differ from broker {}", name, common, source.broker());
      removeEntriesAfter(common);
    }
  }

  private void removeEntriesAfter(long index) throws IOException {
    if (isIntact(target.state())) {
      target.log().truncateSuffix(index); // Never committed (Raft section 5.3), or a torn tail.
    } else {
      target.quarantineFrom(index + 1); // Possibly committed, so keep the files.
    }
  }

  /** Replaces the log with an empty one that starts where the source's log starts. */
  private void resetLog(ResyncPlanner.LocalLog local, PeerLog source) throws IOException {
    target.checkpoints().quarantineAbove(-1);
    PartitionLog log = target.log();
    if (log.lastIndex() < log.firstIndex()
        && log.firstIndex() == source.firstIndex()
        && log.logEndOffset() == source.firstOffset()) {
      return; // An earlier attempt has already reset it.
    }
    Probe.mark(Mark.RESYNC_FROM_SCRATCH);
    LOG.info("{}: resetting the log to start at index {}", name, source.firstIndex());
    Path quarantine = log.reset(source.firstIndex(), source.firstOffset());
    if (quarantine != null && ResyncPlanner.isOutdated(local, source)) {
      target.context.disk().deleteTree(quarantine);
      target.context.disk().syncDirectory(log.directory());
    }
  }

  private void copyEntries(PeerLog source, long lastIndex)
      throws IOException, InterruptedException {
    target.reportCopying(source, lastIndex);
    PartitionLog log = target.log();
    DiskSpace space = target.context.diskSpace();
    long unsyncedBytes = 0;
    while (log.lastIndex() < lastIndex) {
      if (space.level() == DiskSpace.Level.CRITICAL) {
        throw new IOException("the disk is full, " + space.freeBytes() + " bytes are free");
      }
      List<BatchEntry> entries = fetchNext(source, log);
      unsyncedBytes += entries.stream().mapToLong(entry -> entry.batch().remaining()).sum();
      // The term is stored before its entries, as TermCheck expects.
      target.damage().advanceTerm(entries.get(entries.size() - 1).term());
      log.append(entries);
      if (unsyncedBytes >= WriteBack.MAX_BYTES) {
        log.sync();
        unsyncedBytes = 0;
      }
    }
  }

  /** Fetches the next entries, waiting if the source has not yet written them. */
  private List<BatchEntry> fetchNext(PeerLog source, PartitionLog log)
      throws IOException, InterruptedException {
    long last = log.lastIndex();
    long startNanos = Platform.current().nanoTime();
    while (Platform.current().nanoTime() - startNanos < STALL_TIMEOUT_NANOS) {
      List<BatchEntry> entries =
          target.fetch(source, last + 1, log.termAt(last), log.logEndOffset());
      if (!entries.isEmpty()) {
        return entries;
      }
      Platform.current().sleep(TimeUnit.MILLISECONDS.toNanos(POLL_MILLIS));
    }
    throw new SourceChangedException(source, "it has not written entry " + (last + 1));
  }

  /**
   * Copies a compacted file unless the local one reaches the first segment. The source's is
   * preferred, but any peer whose log is a prefix of the local log has compacted the same records.
   */
  private void copyCompacted(@Nullable PeerLog source, List<PeerLog> peers)
      throws IOException, InterruptedException {
    PartitionLog log = target.log();
    long start = log.logStartOffset();
    if (log.compacted().info().getEndOffset() >= start) {
      return;
    }
    long lastTerm = target.end().term();
    Predicate<PeerLog> isPrefix =
        peer ->
            peer.lastTerm()
                == (peer.lastIndex() == log.lastIndex() ? lastTerm : log.termAt(peer.lastIndex()));
    Optional<PeerLog> donor =
        Stream.concat(Stream.ofNullable(source), peers.stream().filter(isPrefix))
            .filter(peer -> peer.hasCompactedBefore(start))
            .findFirst();
    if (donor.isPresent()) {
      CompactedTransfer.copy(donor.get(), target);
    }
  }

  /**
   * Installs the source's checkpoint. If the source has none, the state machine will be rebuilt
   * from index 1, so a local log that starts later and has none either is replaced by a copy of the
   * source's.
   */
  private void copyCheckpoint(PeerLog source) throws IOException, InterruptedException {
    PartitionLog log = target.log();
    Checkpoint checkpoint = target.fetchCheckpoint(source);
    if (checkpoint == null) {
      if (!hasStart()) {
        copyWholeLog(source);
      }
      return;
    }
    copyEntries(source, checkpoint.getIndex());
    if (!ReplicaSource.matches(checkpoint, log)) {
      throw new SourceChangedException(source, "its checkpoint does not match the copied log");
    }
    CheckpointStore store = target.checkpoints();
    if (store.newestIndex() < checkpoint.getIndex()) {
      log.sync();
      target.damage().advanceTerm(checkpoint.getTerm());
      store.write(checkpoint);
    }
  }

  private void copyWholeLog(PeerLog source) throws IOException, InterruptedException {
    if (!source.canRead(1, source.lastIndex() + 1)) {
      throw new SourceChangedException(source, "it has neither a checkpoint nor the whole log");
    }
    resetLog(describeLocalLog(), source);
    copyEntries(source, source.lastIndex());
  }
}
