package io.millrace.broker.log.inspect;

import io.millrace.broker.log.segment.EpochTable;
import io.millrace.broker.log.segment.RecoveryPointSlot;
import io.millrace.broker.log.segment.SegmentFooter;
import io.millrace.broker.log.segment.SegmentHeader;
import io.millrace.broker.log.segment.SegmentName;
import java.nio.file.Path;
import java.util.List;

/**
 * The result of verifying a segment file.
 *
 * @param name the name in the header, or the file's name if the header is unreadable
 * @param header null if unreadable
 * @param footer null if missing or invalid
 * @param nextIndex the index after the last entry that could be located
 * @param nextOffset the offset after that entry
 * @param valid ranges of valid entries, ascending
 * @param corrupt the ranges between them
 * @param epochs the terms of the entries that were read
 * @param recoveryPoint the recovery point in the index, or null
 * @param indexProblem what is wrong with the index, or null
 */
public record SegmentReport(
    Path log,
    long fileBytes,
    SegmentName name,
    SegmentHeader header,
    SegmentFooter footer,
    long nextIndex,
    long nextOffset,
    List<ValidRange> valid,
    List<CorruptRange> corrupt,
    EpochTable epochs,
    RecoveryPointSlot recoveryPoint,
    String indexProblem) {

  /** Returns the number of valid entries. */
  public long batches() {
    return valid.stream().mapToLong(range -> range.nextIndex() - range.firstIndex()).sum();
  }

  /** Returns the number of offsets in valid entries. */
  public long records() {
    return valid.stream().mapToLong(range -> range.nextOffset() - range.firstOffset()).sum();
  }

  /** Returns whether the only problem is an incomplete batch at the end of the file. */
  public boolean hasTornTail() {
    return corrupt.size() == 1 && corrupt.get(0).incomplete();
  }
}
