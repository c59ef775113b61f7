package io.millrace.client.admin;

import java.util.List;

/**
 * What a group has stored at a partition.
 *
 * @param offset every record below it is processed
 * @param processedAbove further records that are processed
 * @param holder member that holds the partition's claim; empty = nobody does
 */
public record CommittedOffset(long offset, List<ProcessedRange> processedAbove, String holder) {

  public CommittedOffset {
    processedAbove = List.copyOf(processedAbove);
  }

  public boolean isProcessed(long record) {
    return record < offset || processedAbove.stream().anyMatch(span -> span.contains(record));
  }
}
