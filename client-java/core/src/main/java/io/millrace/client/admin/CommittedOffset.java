package io.millrace.client.admin;

import java.util.List;

/**
 * A consumer group's committed position in a partition.
 *
 * @param offset all records below this offset have been processed
 * @param processedAbove records above the offset that were processed out of order; the first 1,000
 *     ranges
 * @param holder the member that owns the partition, or an empty string
 */
public record CommittedOffset(long offset, List<ProcessedRange> processedAbove, String holder) {

  public CommittedOffset {
    processedAbove = List.copyOf(processedAbove);
  }

  public boolean isProcessed(long record) {
    return record < offset || processedAbove.stream().anyMatch(span -> span.contains(record));
  }
}
