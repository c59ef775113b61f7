package io.millrace.broker.replica.repair;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Probe;
import io.millrace.broker.common.Status;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.ReadableLog;
import io.millrace.broker.log.repair.CorruptLog;
import io.millrace.broker.log.repair.SegmentRepair;
import io.millrace.broker.log.repair.SegmentRepair.Gap;
import io.millrace.broker.log.repair.SegmentRepair.Plan;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.replica.repair.RepairJob.Outcome;
import io.millrace.protocol.message.PartitionSalvageResponse;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.Collections;
import java.util.Comparator;
import java.util.Iterator;
import java.util.List;
import java.util.NavigableSet;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The repair strategy for corruption inside a log: fetch only the unreadable ranges and rebuild
 * their segment.
 *
 * <p>This needs neither a leader nor a quorum. A readable entry after the corruption serves as a
 * witness: any peer that has it, with the same term, has identical earlier entries (Log Matching,
 * Raft section 5.3). The repaired log equals the original, so the replica may vote immediately.
 *
 * <p>If no peer qualifies, the repair falls back to a {@link Resync} from the leader. Without a
 * leader, it waits until an operator accepts the loss and then salvages the rest of the log.
 */
final class RangeRepair {

  private static final Logger LOG = LoggerFactory.getLogger(RangeRepair.class);

  private static final SegmentName FIRST_SEGMENT = new SegmentName(0, 1);

  private final RepairTarget target;
  private final String name;
  private final SegmentRepair segments;

  /** The readable entries, which can repair a peer that is corrupt in a different place. */
  private volatile @Nullable CorruptLog corruptLog;

  /** The unreadable entry for which {@link #corruptLog} was scanned. */
  private long corruptIndex;

  RangeRepair(RepairTarget target) {
    this.target = target;
    this.name = target.spec.displayName();
    this.segments = target.segments;
  }

  /**
   * Repairs the segment named in the hard state. The log is open if the result is {@code DONE}.
   *
   * @param peersLost whether an operator has declared the unreachable peers permanently lost
   */
  Outcome attempt(boolean peersLost) throws IOException, InterruptedException {
    HardState state = target.state();
    if (state.syncFailed()) {
      return fallBackToResync("the log is corrupt and an fsync failed");
    }
    if (corruptLog == null || corruptIndex != state.corruptIndex()) {
      close();
      corruptIndex = state.corruptIndex();
      corruptLog = CorruptLog.scan(target.inspector, corruptIndex);
    }
    Set<Integer> brokers = target.otherBrokers();
    List<PeerLog> peers = target.queryPeers(brokers);
    if (isCompactedOnPeer(peers)) {
      close();
      target.saveHealth(StoredHealth.STORED_SUSPECT, state.reason());
      return Outcome.CONTINUE;
    }
    Plan segment = inspect(peers);
    if (segment == null) {
      return unrepairable("the segment of entry " + corruptIndex + " has no header", null, peers);
    }
    if (segment.isIntact()) {
      return findCorruptSegment();
    }

    String reason =
        segment.gaps() + " cannot be read, and no reachable replica has a matching copy";
    // If filling the gaps fails verification, fetch all entries of the segment.
    for (Plan plan : List.of(segment, SegmentRepair.refetchAll(segment))) {
      if (plan.isRepairable() && firstGapWithoutSource(plan, peers) == null) {
        if (!checkDiskSpace(plan)) {
          return Outcome.WAIT;
        }
        if (segments.rebuild(plan, new GapFetcher(plan, peers)) instanceof Failure error) {
          reason += " (" + error.message() + ")";
        } else {
          Probe.mark(Mark.RANGE_REPAIR);
          LOG.info("{}: repaired {} from other replicas", name, plan.gaps());
          return reopen();
        }
      }
    }
    if (segment.gaps().isEmpty()) {
      long last = segment.nextIndex() - 1;
      return unrepairable("the data after entry " + last + " cannot be read", segment, peers);
    }
    String unreachable = ResyncPlanner.unreachable(brokers, peers);
    if (!unreachable.isEmpty() && !peersLost && !hasLeader(peers)) {
      // Wait even if loss is permitted: these brokers may have the entries.
      return waitFor("waiting: " + reason + "; no response from broker " + unreachable);
    }
    return unrepairable(reason, segment, peers);
  }

  /**
   * Returns whether only records before the first segment are missing, and a resync can copy them
   * as a compacted file.
   */
  private boolean isCompactedOnPeer(List<PeerLog> peers) {
    return corruptLog != null
        && corruptIndex < corruptLog.firstIndex()
        && peers.stream().anyMatch(peer -> peer.hasCompactedBefore(corruptLog.logStartOffset()));
  }

  /** Scans the segment of the corrupt entry. Returns null if its header cannot be determined. */
  private @Nullable Plan inspect(List<PeerLog> peers) throws IOException {
    Plan segment = segments.plan(corruptIndex);
    if (segment == null) {
      // The first segments are missing. Restore as much as any peer retains.
      SegmentName earliest =
          peers.stream()
              .filter(PeerLog::present)
              .min(Comparator.comparingLong(PeerLog::firstIndex))
              .map(peer -> new SegmentName(peer.firstOffset(), peer.firstIndex()))
              .orElse(FIRST_SEGMENT);
      segment = segments.planMissingPrefix(earliest);
    }
    if (segment == null) {
      segment = segments.planMissingPrefix(FIRST_SEGMENT);
    }
    return hasHeader(segment) ? segment : null;
  }

  private static boolean hasHeader(@Nullable Plan segment) {
    return segment != null && segment.header() != null;
  }

  private static boolean hasLeader(List<PeerLog> peers) {
    return peers.stream().anyMatch(peer -> peer.present() && peer.leader());
  }

  /** Returns a peer that has the segment's witness entry and can read the gap. */
  private static Optional<PeerLog> sourceOf(Gap gap, Plan segment, List<PeerLog> peers) {
    long witness = segment.witnessIndex();
    return peers.stream()
        .filter(peer -> witness != 0 && peer.present() && peer.canRead(witness, witness + 1))
        .filter(peer -> peer.terms().termAt(witness) == segment.witnessTerm())
        .filter(peer -> peer.canRead(gap.firstIndex(), gap.nextIndex()))
        .findFirst();
  }

  private static @Nullable Gap firstGapWithoutSource(Plan segment, List<PeerLog> peers) {
    return segment.gaps().stream()
        .filter(gap -> sourceOf(gap, segment, peers).isEmpty())
        .findFirst()
        .orElse(null);
  }

  /** Checks that a second copy of the segment fits without making the disk critically full. */
  private boolean checkDiskSpace(Plan segment) {
    DiskSpace space = target.context.diskSpace();
    long size = segment.report().fileBytes();
    long needed = size == 0 ? target.spec.logConfig().segmentBytes() : size;
    if (space.freeBytes() - needed >= space.limits().criticalBytes()) {
      return true;
    }
    target.report("waiting: the disk is full, " + space.freeBytes() + " bytes are free");
    return false;
  }

  /** Scans the whole log after the reported segment turned out to be intact. */
  private Outcome findCorruptSegment() throws IOException {
    for (long firstIndex : segments.segments()) {
      Plan segment = segments.plan(firstIndex);
      if (segment == null || !segment.isIntact()) {
        target.saveCorruption(firstIndex, target.state().reason());
        return Outcome.CONTINUE;
      }
    }
    return reopen();
  }

  private Outcome reopen() throws IOException {
    close();
    try {
      target.open(target.context.cacheLost());
    } catch (CorruptLogException e) {
      String reason = "corrupt log: " + e.getMessage();
      if (e.firstIndex() == corruptIndex) {
        return fallBackToResync(reason);
      }
      target.saveCorruption(e.firstIndex(), reason);
      return Outcome.CONTINUE;
    }
    if (target.log().recovery().truncatedAfterSyncFailure()
        && !target.spec.syncsBeforeAck(target.state())) {
      target.saveHealth(StoredHealth.STORED_SUSPECT, "an fsync failed and the log was truncated");
      return Outcome.CONTINUE;
    }
    return Outcome.DONE;
  }

  private Outcome fallBackToResync(String reason) throws IOException {
    close();
    LOG.warn("{}: cannot repair in place, resyncing instead: {}", name, reason);
    target.saveHealth(StoredHealth.STORED_NO_VOTE, reason);
    return Outcome.CONTINUE;
  }

  private Outcome waitFor(String step) {
    target.report(step);
    return Outcome.WAIT;
  }

  private Outcome unrepairable(String reason, @Nullable Plan segment, List<PeerLog> peers)
      throws IOException, InterruptedException {
    if (hasLeader(peers)) {
      return fallBackToResync(reason);
    }
    if (target.state().lossPermitted()) {
      Gap lost = firstLost(segment, peers);
      if (!isPrefixUsable(lost)) {
        return discardPrefix(lost);
      }
      if (lost != null) {
        return discardSuffix(lost, peers);
      }
    }
    return waitFor("waiting for a leader or an operator: " + reason);
  }

  /** Returns the first range that no peer can supply, or null. An empty range is a corrupt tail. */
  private static @Nullable Gap firstLost(@Nullable Plan segment, List<PeerLog> peers) {
    if (segment == null) {
      return null;
    }
    if (segment.gaps().isEmpty() && !segment.isIntact()) {
      long index = segment.nextIndex();
      return new Gap(index, index, segment.nextOffset(), segment.nextOffset());
    }
    return firstGapWithoutSource(segment, peers);
  }

  /**
   * Returns whether the state machine can be restored from the entries before the lost range. That
   * requires a log that starts at index 1, or a checkpoint before the range. The log also cannot
   * end inside the compacted file.
   */
  private boolean isPrefixUsable(@Nullable Gap lost) throws IOException {
    if (lost == null) {
      return hasHeader(segments.plan(corruptIndex));
    }
    long first = segments.segments().get(0);
    List<Checkpoint> checkpoints = target.checkpoints().checkpoints();
    return lost.firstIndex() > first
        && lost.firstOffset() >= target.compactedEnd()
        && (first == 1 || checkpoints.stream().anyMatch(c -> c.getIndex() < lost.firstIndex()));
  }

  /** Ends the log before the lost range. Safe to repeat after a crash. */
  private Outcome discardSuffix(Gap lost, List<PeerLog> peers)
      throws IOException, InterruptedException {
    if (!target.checkPermittedEnd(lost.firstOffset())) {
      return Outcome.WAIT;
    }
    close();
    LOG.warn("{}: salvage is discarding entries from index {}", name, lost.firstIndex());
    NavigableSet<Long> firstIndexes = new TreeSet<>(segments.segments());
    Long nextSegment = firstIndexes.ceiling(lost.firstIndex());
    if (nextSegment != null) {
      target.salvage.quarantineFrom(nextSegment);
    }
    if (!firstIndexes.contains(lost.firstIndex())
        && truncateSegment(lost, peers) instanceof Failure error) {
      return waitFor("cannot be salvaged: " + error.message());
    }
    target.checkpoints().quarantineAbove(lost.firstIndex() - 1);
    target.saveHealth(
        StoredHealth.STORED_NO_VOTE,
        "an operator discarded the records from offset " + lost.firstOffset());
    return Outcome.CONTINUE;
  }

  /** Rebuilds a segment up to the lost range. */
  private Status truncateSegment(Gap lost, List<PeerLog> peers)
      throws IOException, InterruptedException {
    boolean corruptTail = lost.firstIndex() == lost.nextIndex();
    Plan segment = segments.plan(corruptTail ? lost.firstIndex() - 1 : lost.firstIndex());
    if (segment == null || segment.header() == null) {
      return Failure.rejected("the segment of entry " + lost.firstIndex() + " is missing");
    }
    Plan kept = SegmentRepair.endingBefore(segment, lost);
    return firstGapWithoutSource(kept, peers) != null
        ? Failure.rejected("no reachable replica has " + kept.gaps())
        : segments.rebuild(kept, new GapFetcher(kept, peers));
  }

  /** Starts the log after the corruption, as retention would. The tail is unchanged. */
  private Outcome discardPrefix(@Nullable Gap lost) throws IOException {
    SegmentName start = firstSegmentAfterCorruption();
    if (start == null) {
      return waitFor("cannot be salvaged: no checkpoint is usable; use `topic delete`");
    }
    long oldStartOffset = originalStart(lost).baseOffset();
    if (target.state().lossPermittedFrom() > oldStartOffset) {
      String step =
          "waiting for an operator: only records from offset %s can be kept;"
              + " run `partition salvage --accept-loss-from %s`";
      return waitFor(step.formatted(start.baseOffset(), oldStartOffset));
    }
    close();
    LOG.warn("{}: salvage is discarding records before offset {}", name, start.baseOffset());
    // Move the corrupt index first, so that it names an existing entry after any crash.
    target.saveCorruption(start.firstIndex(), target.state().reason());
    target.salvage.quarantineBefore(start);
    return Outcome.CONTINUE;
  }

  /** Returns the next segment if a checkpoint covers all entries before it, or else null. */
  private @Nullable SegmentName firstSegmentAfterCorruption() throws IOException {
    long checkpoint = target.checkpoints().newestIndex();
    return target.inspector.segments().stream()
        .filter(each -> each.firstIndex() > corruptIndex && each.firstIndex() <= checkpoint + 1)
        .findFirst()
        .orElse(null);
  }

  /** Returns where the log started, including segments that are missing. */
  private SegmentName originalStart(@Nullable Gap lost) throws IOException {
    SegmentName first = target.inspector.segments().get(0);
    if (target.compactedEnd() > 0) {
      return new SegmentName(0, first.firstIndex());
    }
    return lost != null && lost.firstIndex() < first.firstIndex()
        ? new SegmentName(lost.firstOffset(), lost.firstIndex())
        : first;
  }

  /** Adds the corrupt ranges to a salvage plan and narrows the range that it keeps. */
  void describeLoss(PartitionSalvageResponse.Builder plan)
      throws IOException, InterruptedException {
    CorruptLog scanned = requireNonNull(corruptLog);
    List<PeerLog> peers = target.queryPeers(target.otherBrokers());
    Gap lost = firstLost(inspect(peers), peers);
    if (!isPrefixUsable(lost)) {
      SegmentName oldStart = originalStart(lost);
      SegmentName newStart = firstSegmentAfterCorruption();
      if (oldStart.firstIndex() < scanned.firstIndex()) {
        plan.addCorrupt(ReplicaSource.toRange(requireNonNull(lost)));
      }
      plan.setKeptNextIndex(oldStart.firstIndex())
          .setKeptNextOffset(oldStart.baseOffset())
          .setKeptFromOffset(newStart == null ? 0 : newStart.baseOffset());
    } else if (lost != null) {
      plan.setKeptNextIndex(lost.firstIndex()).setKeptNextOffset(lost.firstOffset());
    }
    scanned.gaps().forEach(gap -> plan.addCorrupt(ReplicaSource.toRange(gap)));
  }

  /** Returns the readable part of the corrupt log, or null. Thread-safe. */
  @Nullable ReadableLog corruptLog() {
    return corruptLog;
  }

  /** Stops serving the corrupt log to peers. */
  void close() {
    CorruptLog closing = corruptLog;
    corruptLog = null;
    if (closing != null) {
      try {
        closing.close();
      } catch (IOException e) {
        LOG.warn("{}: failed to close the corrupt log", name, e);
      }
    }
  }

  /** Fetches the entries of a segment's gaps, which the rebuild requests in ascending order. */
  private final class GapFetcher implements SegmentRepair.EntrySource {

    private final Plan segment;
    private final List<PeerLog> peers;
    private Iterator<BatchEntry> fetched = Collections.emptyIterator();

    @SuppressWarnings("NullAway.Init") // Set by the first call to batch, which starts a gap.
    private PeerLog source;

    private long nextOffset;

    GapFetcher(Plan segment, List<PeerLog> peers) {
      this.segment = segment;
      this.peers = peers;
    }

    @Override
    public ByteBuffer batch(long index) throws IOException, InterruptedException {
      for (Gap gap : segment.gaps()) {
        if (gap.firstIndex() == index) {
          source = sourceOf(gap, segment, peers).orElseThrow();
          nextOffset = gap.firstOffset();
          fetched = Collections.emptyIterator();
        }
      }
      if (!fetched.hasNext()) {
        long previousTerm = index == source.firstIndex() ? 0 : source.terms().termAt(index - 1);
        fetched = target.fetch(source, index, previousTerm, nextOffset).iterator();
        if (!fetched.hasNext()) {
          throw new SourceChangedException(source, "it no longer has entry " + index);
        }
      }
      BatchEntry entry = fetched.next();
      if (entry.index() != index || entry.term() != source.terms().termAt(index)) {
        throw RepairTarget.invalidEntry(source, index, "unexpected index or term");
      }
      nextOffset = CopiedBatches.offsetAfter(entry.batch());
      return entry.batch();
    }
  }
}
