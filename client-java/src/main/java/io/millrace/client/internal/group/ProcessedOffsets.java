package io.millrace.client.internal.group;

import io.millrace.client.admin.ProcessedRange;
import java.util.List;

/**
 * What a group has done with a partition, as it is committed: every record below {@code committed},
 * and those in the spans above it.
 *
 * @param above ascending, apart from each other and from {@code committed}
 */
record ProcessedOffsets(long committed, List<ProcessedRange> above) {

  ProcessedOffsets {
    above = List.copyOf(above);
  }
}
