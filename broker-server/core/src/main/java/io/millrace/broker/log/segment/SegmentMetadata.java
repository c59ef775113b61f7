package io.millrace.broker.log.segment;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import java.io.IOException;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/**
 * The parts of a segment that can be read without scanning it.
 *
 * @param size file size in bytes
 * @param start the header, or the reason why it is unreadable
 * @param end the footer and its position, or null if header or footer is not intact
 * @param hasBadBlocks whether the device failed to read header or footer
 * @param recoveryPoint the recovery point in the index file, or null
 */
public record SegmentMetadata(
    SegmentName name,
    long size,
    SegmentHeader.ReadResult start,
    SegmentFooter.@Nullable At end,
    boolean hasBadBlocks,
    @Nullable RecoveryPointSlot recoveryPoint) {

  /**
   * Reads the metadata of a segment.
   *
   * @throws LogFormatException if the file belongs to another log, was renamed, or is too new
   */
  public static SegmentMetadata read(
      Disk disk, Path directory, SegmentName name, LogIdentity identity) throws IOException {
    Path log = name.log(directory);
    RecoveryPointSlot recoveryPoint = IndexFile.readRecoveryPoint(disk, directory, name);
    try (DiskFile file = disk.open(log, false)) {
      long size = file.size();
      SegmentHeader.ReadResult start = SegmentHeader.read(file, log);
      SegmentFooter.At end = null;
      if (start.header() != null) {
        checkHeader(log, start.header(), name, identity);
        end = SegmentFooter.find(file, size);
      }
      return new SegmentMetadata(name, size, start, end, file.hasBadBlocks(), recoveryPoint);
    }
  }

  /** Checks that a header has the expected name and identity. */
  private static void checkHeader(
      Path log, SegmentHeader header, SegmentName name, LogIdentity identity) {
    if (!header.identity().equals(identity)) {
      throw new LogFormatException(
          log + ": the segment belongs to " + header.identity() + ", expected " + identity);
    }
    if (!header.name().equals(name)) {
      throw new LogFormatException(
          log + ": the segment was written as " + header.name() + ".log; restore that name");
    }
  }
}
