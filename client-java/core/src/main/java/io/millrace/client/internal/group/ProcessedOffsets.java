package io.millrace.client.internal.group;

import io.millrace.client.admin.ProcessedRange;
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
}
