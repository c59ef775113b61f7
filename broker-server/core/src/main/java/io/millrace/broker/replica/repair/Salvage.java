package io.millrace.broker.replica.repair;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.log.repair.CorruptLog;
import io.millrace.broker.log.repair.SegmentRepair;
import io.millrace.broker.log.repair.SegmentRepair.Gap;
import io.millrace.broker.log.repair.SegmentRepair.Plan;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.replica.repair.RepairJob.Outcome;
import io.millrace.protocol.message.PartitionSalvageResponse;
import java.io.IOException;
import java.util.List;
import java.util.NavigableSet;
import java.util.TreeSet;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Discards the part of a log that no replica can read, once an operator has accepted its loss.
 * Normally that is everything from the first such entry on. If the entries before it cannot restore
 * the state machine, those are discarded instead, as retention would.
 *
 * @param corruptIndex an unreadable entry
 * @param closeLog stops serving the log to peers, before its files change
 */
record Salvage(RepairTarget target, long corruptIndex, List<PeerLog> peers, Runnable closeLog) {

  private static final Logger LOG = LoggerFactory.getLogger(Salvage.class);

  /**
   * Returns null if the peers have every entry, so that nothing may be discarded.
   *
   * @param segment the segment of the corrupt entry, or null if it has no header
   */
  @Nullable Outcome attempt(@Nullable Plan segment) throws IOException, InterruptedException {
    Gap lost = firstLost(segment);
    if (!isPrefixUsable(lost)) {
      return discardPrefix(lost);
    }
    return lost == null ? null : discardSuffix(lost);
  }

  /** Adds the corrupt ranges to a salvage plan and narrows the range that it keeps. */
  void describe(@Nullable Plan segment, CorruptLog scanned, PartitionSalvageResponse.Builder plan)
      throws IOException {
    Gap lost = firstLost(segment);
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

  /** Returns the first range that no peer can supply, or null. An empty range is a corrupt tail. */
  private @Nullable Gap firstLost(@Nullable Plan segment) {
    if (segment == null) {
      return null;
    }
    if (segment.gaps().isEmpty() && !segment.isIntact()) {
      long index = segment.nextIndex();
      return new Gap(index, index, segment.nextOffset(), segment.nextOffset());
    }
    return GapFetcher.firstGapWithoutSource(segment, peers);
  }

  /**
   * Returns whether the state machine can be restored from the entries before the lost range. That
   * requires a log that starts at index 1, or a checkpoint before the range. The log also cannot
   * end inside the compacted file.
   */
  private boolean isPrefixUsable(@Nullable Gap lost) throws IOException {
    if (lost == null) {
      return RangeRepair.hasHeader(target.segments.plan(corruptIndex));
    }
    long first = target.segments.segments().get(0);
    List<Checkpoint> checkpoints = target.checkpoints().checkpoints();
    return lost.firstIndex() > first
        && lost.firstOffset() >= target.compactedEnd()
        && (first == 1 || checkpoints.stream().anyMatch(c -> c.getIndex() < lost.firstIndex()));
  }

  /** Ends the log before the lost range. Safe to repeat after a crash. */
  private Outcome discardSuffix(Gap lost) throws IOException, InterruptedException {
    long permitted = target.state().lossPermittedFrom();
    if (lost.firstOffset() < permitted
        && peers.stream().noneMatch(peer -> peer.intact() && peer.logEndOffset() >= permitted)) {
      return target.waitFor(
          "waiting for an operator: only records before offset %s can be kept; see `partition salvage`"
              .formatted(lost.firstOffset()));
    }
    closeLog.run();
    LOG.warn(
        "{}: salvage is discarding entries from index {}",
        target.spec.displayName(),
        lost.firstIndex());
    NavigableSet<Long> firstIndexes = new TreeSet<>(target.segments.segments());
    Long nextSegment = firstIndexes.ceiling(lost.firstIndex());
    if (nextSegment != null) {
      target.salvage.quarantineFrom(nextSegment);
    }
    if (!firstIndexes.contains(lost.firstIndex())
        && truncateSegment(lost) instanceof Failure error) {
      return target.waitFor("cannot be salvaged: " + error.message());
    }
    target.checkpoints().quarantineAbove(lost.firstIndex() - 1);
    target
        .damage()
        .lostEntries("an operator discarded the records from offset " + lost.firstOffset());
    return Outcome.CONTINUE;
  }

  /** Rebuilds a segment up to the lost range. */
  private Status truncateSegment(Gap lost) throws IOException, InterruptedException {
    boolean corruptTail = lost.firstIndex() == lost.nextIndex();
    Plan segment = target.segments.plan(corruptTail ? lost.firstIndex() - 1 : lost.firstIndex());
    if (segment == null || segment.header() == null) {
      return Failure.rejected("the segment of entry " + lost.firstIndex() + " is missing");
    }
    Plan kept = SegmentRepair.endingBefore(segment, lost);
    return GapFetcher.firstGapWithoutSource(kept, peers) != null
        ? Failure.rejected("no reachable replica has " + kept.gaps())
        : target.segments.rebuild(kept, new GapFetcher(target, kept, peers));
  }

  /** Starts the log after the corruption, as retention would. The tail is unchanged. */
  private Outcome discardPrefix(@Nullable Gap lost) throws IOException {
    SegmentName start = firstSegmentAfterCorruption();
    if (start == null) {
      return target.waitFor("cannot be salvaged: no checkpoint is usable; use `topic delete`");
    }
    long oldStartOffset = originalStart(lost).baseOffset();
    if (target.state().lossPermittedFrom() > oldStartOffset) {
      String step =
          "waiting for an operator: only records from offset %s can be kept;"
              + " run `partition salvage --accept-loss-from %s`";
      return target.waitFor(step.formatted(start.baseOffset(), oldStartOffset));
    }
    closeLog.run();
    LOG.warn(
        "{}: salvage is discarding records before offset {}",
        target.spec.displayName(),
        start.baseOffset());
    // Move the corrupt index first, so that it names an existing entry after any crash.
    target.damage().corrupt(start.firstIndex(), target.state().reason());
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
}
