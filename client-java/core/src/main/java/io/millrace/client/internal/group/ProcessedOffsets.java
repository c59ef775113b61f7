package io.millrace.client.internal.group;

import io.millrace.client.admin.ProcessedRange;
import io.millrace.protocol.topic.ProcessedRanges;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;

/**
 * A group's progress in one partition, as stored by a commit.
 *
 * @param committed all records below this offset are processed
 * @param above further processed ranges, ascending and not adjacent
 */
record ProcessedOffsets(long committed, List<ProcessedRange> above) {

  ProcessedOffsets {
    above = List.copyOf(above);
  }

  /**
   * Returns one or more commits that store this progress. The leader adds each commit to what it
   * has. If one commit cannot hold all ranges, those that are stored already are left out.
   */
  List<ProcessedOffsets> commitsAfter(ProcessedOffsets stored) {
    int max = ProcessedRanges.MAX_PER_MESSAGE;
    if (above.size() <= max) {
      return List.of(this);
    }
    List<ProcessedRange> changed = new ArrayList<>(above);
    changed.removeAll(new HashSet<>(stored.above));
    List<ProcessedOffsets> commits = new ArrayList<>();
    for (int from = 0; from < changed.size() || commits.isEmpty(); from += max) {
      commits.add(
          new ProcessedOffsets(
              committed, changed.subList(from, Math.min(from + max, changed.size()))));
    }
    return commits;
  }
}
