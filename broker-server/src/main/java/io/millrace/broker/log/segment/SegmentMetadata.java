package io.millrace.broker.log.segment;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskFile;
import java.io.IOException;
import java.nio.file.Path;

/**
 * A segment as a start finds it, before anything is decided.
 *
 * @param header null if it cannot be read
 * @param headProblem why
 * @param headCutShort the file ends inside the head, as after a crash at its creation
 * @param unreadable the device cannot read all of that any more
 * @param end the footer and its place, null if the file does not end with an intact one
 * @param mark the sync mark of its index, null if there is none
 */
public record SegmentMetadata(
    SegmentName name,
    Path log,
    Path index,
    long size,
    SegmentHeader header,
    int headBytes,
    String headProblem,
    boolean headCutShort,
    boolean unreadable,
    SegmentFooter.At end,
    RecoveryPointSlot mark) {

  public static SegmentMetadata inspect(
      Disk disk, Path directory, SegmentName name, LogIdentity identity) throws IOException {
    Path log = name.log(directory);
    Path index = name.index(directory);
    RecoveryPointSlot mark = disk.exists(index) ? mark(disk, index, name) : null;
    try (DiskFile file = disk.open(log, false)) {
      long size = file.size();
      SegmentHeader.At found;
      try {
        found = SegmentHeader.find(file, size);
      } catch (LogFormatException e) {
        throw new LogFormatException(log + " has " + e.getMessage());
      }
      SegmentFooter.At end = null;
      if (found.head() != null) {
        checkIdentity(log, found.head(), name, identity);
        end = SegmentFooter.find(file, size);
      }
      return new SegmentMetadata(
          name,
          log,
          index,
          size,
          found.head(),
          found.bytes(),
          found.problem(),
          found.cutShort(),
          file.hasBadBlocks(),
          end,
          mark);
    }
  }

  private static RecoveryPointSlot mark(Disk disk, Path index, SegmentName name)
      throws IOException {
    try (DiskFile file = disk.open(index, false)) {
      return SegmentIndex.loadMark(file, name);
    }
  }

  /** Up to where an index, whose segment is missing, says that it was on the device. */
  public static long markedIndex(Disk disk, Path index, SegmentName name) throws IOException {
    RecoveryPointSlot mark = mark(disk, index, name);
    return mark == null ? 0 : mark.index();
  }

  private static void checkIdentity(
      Path log, SegmentHeader header, SegmentName name, LogIdentity identity) {
    if (!header.identity().equals(identity)) {
      throw new LogFormatException(
          log
              + " belongs to "
              + header.identity()
              + ", expected "
              + identity
              + ": put the files back where they came from");
    }
    if (!header.name().equals(name)) {
      throw new LogFormatException(
          log + " was written as " + header.name() + ".log: give it back its name");
    }
  }

  /** Whether the head alone says that nothing was ever written behind it. */
  public boolean isHeadless() {
    return header == null;
  }
}
