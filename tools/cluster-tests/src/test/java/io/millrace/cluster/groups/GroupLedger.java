package io.millrace.cluster.groups;

import io.millrace.protocol.message.ClaimResult;
import io.millrace.protocol.message.OffsetRange;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Checks a consumer group's history as it is recorded. Committed offsets must never decrease or
 * skip a record, and a fenced claim must never commit. Thread-safe.
 */
final class GroupLedger {

  private static final class Part {
    final BitSet processed = new BitSet();
    long acknowledged;
    long newestClaim;
    long handled;
  }

  private final Map<Integer, Part> parts = new TreeMap<>();
  private final List<String> problems = new ArrayList<>();

  private Part part(int partition) {
    return parts.computeIfAbsent(partition, p -> new Part());
  }

  synchronized void processed(int partition, long offset) {
    Part part = part(partition);
    part.processed.set((int) offset);
    part.handled++;
  }

  synchronized long newestClaim(int partition) {
    return part(partition).newestClaim;
  }

  synchronized long acknowledged(int partition) {
    return part(partition).acknowledged;
  }

  /**
   * @param before the committed offset when the claim was sent
   */
  synchronized void claimed(int partition, String member, long before, ClaimResult result) {
    Part part = part(partition);
    part.newestClaim = Math.max(part.newestClaim, result.getFenceEpoch());
    if (result.getOffset() < before) {
      problems.add(
          partition
              + ": "
              + member
              + " starts at "
              + result.getOffset()
              + ", committed was "
              + before);
    }
    if (part.processed.nextClearBit(0) < result.getOffset()) {
      problems.add(
          partition
              + ": "
              + member
              + " starts at "
              + result.getOffset()
              + ", but "
              + part.processed.nextClearBit(0)
              + " was never processed");
    }
    for (OffsetRange range : result.getProcessedList()) {
      if (part.processed.nextClearBit((int) range.getFirst()) < range.getEnd()) {
        problems.add(partition + ": a committed range was not processed: " + range);
      }
    }
  }

  /**
   * @param newestBefore newest claim that was acknowledged when the commit was sent
   */
  synchronized void committed(int partition, long epoch, long newestBefore, long offset) {
    Part part = part(partition);
    part.acknowledged = Math.max(part.acknowledged, offset);
    if (epoch < newestBefore) {
      problems.add(
          partition + ": commit of claim " + epoch + " was accepted after claim " + newestBefore);
    }
  }

  synchronized List<String> problems() {
    return List.copyOf(problems);
  }

  /** Returns the first unprocessed offset. */
  synchronized long reached(int partition) {
    return part(partition).processed.nextClearBit(0);
  }

  synchronized long handled() {
    return parts.values().stream().mapToLong(part -> part.handled).sum();
  }
}
