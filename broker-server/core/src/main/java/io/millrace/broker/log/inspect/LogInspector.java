package io.millrace.broker.log.inspect;

import io.millrace.broker.common.BinarySearch;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.Throttler;
import io.millrace.broker.log.segment.LogFormatException;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.log.segment.SegmentMetadata;
import io.millrace.broker.log.segment.SegmentName;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Lists and verifies the segments of one log, and defines when they form a continuous log. Callers
 * decide what to do about the findings. Methods that read a segment throw {@link
 * LogFormatException} if it belongs to another log or a newer version.
 */
public record LogInspector(Disk disk, Path directory, LogIdentity identity, Throttler throttler) {

  /** Lists the segments in log order. A missing directory has none. */
  public List<SegmentName> segments() throws IOException {
    return disk.exists(directory) ? SegmentName.listSegments(disk, directory) : List.of();
  }

  /** Returns the position of the last segment that starts at or before an entry, or -1. */
  public static int floor(List<SegmentName> segments, long index) {
    return BinarySearch.floor(segments, SegmentName::firstIndex, index);
  }

  /** Reads only a segment's header, footer and recovery point. */
  public SegmentMetadata metadata(SegmentName name) throws IOException {
    return SegmentMetadata.read(disk, directory, name, identity);
  }

  /** Reads and verifies a whole segment. */
  public SegmentReport verify(SegmentName name) throws IOException {
    metadata(name); // Checks the identity.
    return SegmentVerifier.verify(disk, name.log(directory), throttler);
  }

  /** Opens a segment for unthrottled reading. */
  public SegmentReader open(SegmentName name) throws IOException {
    return SegmentReader.open(disk, name.log(directory), Throttler.NONE);
  }

  /**
   * Describes each way in which a segment does not fit between its neighbors.
   *
   * @param previous the preceding segment, or null
   * @param newest whether no segment follows
   */
  public static List<String> continuityProblems(
      @Nullable SegmentReport previous, SegmentReport segment, boolean newest) {
    List<String> problems = new ArrayList<>();
    if (!newest && segment.footer() == null) {
      problems.add("the segment has no valid footer but is not the newest");
    }
    if (previous == null) {
      return problems;
    }
    SegmentName expected = new SegmentName(previous.nextOffset(), previous.nextIndex());
    long firstIndex = segment.name().firstIndex();
    if (firstIndex > expected.firstIndex()) {
      problems.add("entries " + expected.firstIndex() + " to " + (firstIndex - 1) + " are missing");
    } else if (!segment.name().equals(expected)) {
      problems.add("the segment does not continue the log; expected " + expected + ".log");
    }
    long previousTerm = previous.epochs().lastTerm();
    if (segment.epochs().size() > 0 && segment.epochs().term(0) < previousTerm) {
      problems.add("term " + segment.epochs().term(0) + " after term " + previousTerm);
    }
    return problems;
  }
}
