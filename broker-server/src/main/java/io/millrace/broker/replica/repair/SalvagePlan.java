package io.millrace.broker.replica.repair;

import io.millrace.broker.log.repair.SegmentRepair.Gap;
import java.util.List;

/**
 * What could be kept of a replica that waits for entries. Ends are exclusive.
 *
 * @param step what it waits for, in words
 * @param damaged what cannot be read here
 * @param keptNextIndex behind the last entry before the first one that nobody who answers has
 * @param keptFromOffset above 0 if nothing in front of the damage can be kept, but what stands
 *     behind it, from there on
 * @param knownNextIndex behind the last entry that can be read here
 */
public record SalvagePlan(
    String step,
    List<Gap> damaged,
    long keptNextIndex,
    long keptNextOffset,
    long keptFromOffset,
    long knownNextIndex,
    long knownNextOffset) {

  public SalvagePlan {
    damaged = List.copyOf(damaged);
  }
}
