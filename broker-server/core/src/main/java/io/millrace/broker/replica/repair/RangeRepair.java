package io.millrace.broker.replica.repair;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Probe;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.log.ReadableLog;
import io.millrace.broker.log.repair.CorruptLog;
import io.millrace.broker.log.repair.SegmentRepair;
import io.millrace.broker.log.repair.SegmentRepair.Plan;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.raft.storage.HardState;
import io.millrace.broker.replica.repair.RepairJob.Outcome;
import io.millrace.protocol.message.PartitionSalvageResponse;
import java.io.IOException;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The repair strategy for corruption inside a log: fetch only the unreadable ranges and rebuild
 * their segment.
 *
 * <p>This needs neither a leader nor a quorum; see {@link GapFetcher}. The repaired log equals the
 * original, so its own end is the replica's floor.
 *
 * <p>If no peer qualifies, the repair falls back to a {@link Resync} from the leader. Without a
 * leader, it waits until an operator permits a {@link Salvage}.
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
    List<PeerLog> peers = target.queryPeers();
    if (isCompactedOnPeer(peers)) {
      if (reopen() == Outcome.DONE) {
        target.damage().lostTail(state.reason()); // The resync copies the file.
      }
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
      if (plan.isRepairable() && GapFetcher.firstGapWithoutSource(plan, peers) == null) {
        if (!checkDiskSpace(plan)) {
          return Outcome.WAIT;
        }
        if (segments.rebuild(plan, new GapFetcher(target, plan, peers)) instanceof Failure error) {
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
    Set<Integer> unreachable = target.otherBrokers();
    peers.forEach(peer -> unreachable.remove(peer.broker()));
    if (!unreachable.isEmpty() && !peersLost && !hasLeader(peers)) {
      // Wait even if loss is permitted: these brokers may have the entries.
      return target.waitFor(
          "waiting: "
              + reason
              + "; no response from broker "
              + unreachable.stream().map(String::valueOf).collect(Collectors.joining(", ")));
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

  static boolean hasHeader(@Nullable Plan segment) {
    return segment != null && segment.header() != null;
  }

  private static boolean hasLeader(List<PeerLog> peers) {
    return peers.stream().anyMatch(peer -> peer.present() && peer.leader());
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
        target.damage().corrupt(firstIndex, target.state().reason());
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
      target.damage().corrupt(e.firstIndex(), reason);
      return Outcome.CONTINUE;
    }
    if (target.log().recovery().truncatedAfterSyncFailure()
        && !target.spec.syncsBeforeAck(target.state())) {
      target.damage().lostTail("an fsync failed and the log was truncated");
      return Outcome.CONTINUE;
    }
    target.damage().lowerFloor(target.end());
    return Outcome.DONE;
  }

  private Outcome fallBackToResync(String reason) throws IOException {
    close();
    LOG.warn("{}: cannot repair in place, resyncing instead: {}", name, reason);
    target.damage().lostEntries(reason);
    return Outcome.CONTINUE;
  }

  private Outcome unrepairable(String reason, @Nullable Plan segment, List<PeerLog> peers)
      throws IOException, InterruptedException {
    if (hasLeader(peers)) {
      return fallBackToResync(reason);
    }
    Outcome salvaged = target.state().lossPermitted() ? salvage(peers).attempt(segment) : null;
    if (salvaged != null) {
      return salvaged;
    }
    return target.waitFor("waiting for a leader or an operator: " + reason);
  }

  /** See {@link Salvage#describe}. */
  void describeLoss(PartitionSalvageResponse.Builder plan)
      throws IOException, InterruptedException {
    List<PeerLog> peers = target.queryPeers();
    salvage(peers).describe(inspect(peers), requireNonNull(corruptLog), plan);
  }

  private Salvage salvage(List<PeerLog> peers) {
    return new Salvage(target, corruptIndex, peers, this::close);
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
}
