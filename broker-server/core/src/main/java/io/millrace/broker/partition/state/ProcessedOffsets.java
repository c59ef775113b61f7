package io.millrace.broker.partition.state;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.broker.partition.message.CommitCommand;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.topic.ProcessedRanges;
import java.util.Arrays;
import java.util.List;

/**
 * An immutable set of processed offsets: all offsets below {@link #offset}, plus ranges above it.
 * For example, offset 5 with the range [7, 9) contains 0 to 4, 7 and 8.
 *
 * <p>The ranges are ascending and separated by gaps, so each set has exactly one representation.
 */
public final class ProcessedOffsets {

  private static final long[] NONE = {};

  private final long offset;

  /** The first offset and the exclusive end of each range. */
  private final long[] bounds;

  private ProcessedOffsets(long offset, long[] bounds) {
    this.offset = offset;
    this.bounds = bounds;
  }

  public static ProcessedOffsets upTo(long offset) {
    return new ProcessedOffsets(offset, NONE);
  }

  /** Creates a set from pairs of first offset and exclusive end that pass {@link #validate}. */
  public static ProcessedOffsets of(long offset, List<Long> ranges) {
    return normalize(offset, ranges.stream().mapToLong(Long::longValue).toArray());
  }

  /** Checks that a commit's offset and ranges are valid. */
  public static Status validate(CommitCommand commit) {
    if (!commit.getUnchecked()) {
      return validate(commit.getOffset(), commit.getRangesList());
    }
    return commit.getClaimEpoch() == 0 && commit.getRangesCount() == 0
        ? Status.OK
        : new Failure(
            ErrorCode.MALFORMED_REQUEST, "an unchecked commit cannot have a claim or ranges");
  }

  /** Checks that the ranges are valid. Adjacent ranges are allowed. */
  public static Status validate(long offset, List<Long> ranges) {
    if (offset < 0) {
      return new Failure(ErrorCode.MALFORMED_REQUEST, "offset " + offset + " is negative");
    }
    if (ranges.size() % 2 != 0 || ranges.size() > 2 * ProcessedRanges.MAX_PER_MESSAGE) {
      return new Failure(
          ErrorCode.MALFORMED_REQUEST,
          "%d processed ranges; send at most %d per commit"
              .formatted(ranges.size() / 2, ProcessedRanges.MAX_PER_MESSAGE));
    }
    long last = offset;
    for (int i = 0; i < ranges.size(); i += 2) {
      long first = ranges.get(i);
      long end = ranges.get(i + 1);
      if (first < last || end <= first) {
        return new Failure(
            ErrorCode.MALFORMED_REQUEST,
            "processed range %s to %s is empty or begins below %s, the end of the previous range"
                .formatted(first, end, last));
      }
      last = end;
    }
    return Status.OK;
  }

  /**
   * Merges overlapping and adjacent ranges, and keeps at most {@link ProcessedRanges#MAX_STORED}.
   */
  private static ProcessedOffsets normalize(long offset, long[] ascending) {
    long from = offset;
    long[] joined = new long[ascending.length];
    int size = 0;
    for (int i = 0; i < ascending.length; i += 2) {
      long first = ascending[i];
      long end = ascending[i + 1];
      if (first <= from && size == 0) {
        from = Math.max(from, end);
      } else if (size > 0 && first <= joined[size - 1]) {
        joined[size - 1] = Math.max(joined[size - 1], end);
      } else {
        joined[size++] = first;
        joined[size++] = end;
      }
    }
    return new ProcessedOffsets(
        from, Arrays.copyOf(joined, Math.min(size, 2 * ProcessedRanges.MAX_STORED)));
  }

  /** Returns the offsets that are in either set. */
  public ProcessedOffsets union(ProcessedOffsets other) {
    if (bounds.length == 0 && other.bounds.length == 0) {
      return offset >= other.offset ? this : other;
    }
    long[] merged = new long[bounds.length + other.bounds.length];
    int size = 0;
    int mine = 0;
    int theirs = 0;
    while (mine < bounds.length || theirs < other.bounds.length) {
      boolean takeMine =
          theirs >= other.bounds.length
              || (mine < bounds.length && bounds[mine] <= other.bounds[theirs]);
      if (takeMine) {
        merged[size++] = bounds[mine++];
        merged[size++] = bounds[mine++];
      } else {
        merged[size++] = other.bounds[theirs++];
        merged[size++] = other.bounds[theirs++];
      }
    }
    return normalize(Math.max(offset, other.offset), merged);
  }

  /**
   * Merges one or more sets in halves, so that a large one is not copied once for each small one.
   */
  static ProcessedOffsets unionOf(List<ProcessedOffsets> sets) {
    int middle = sets.size() / 2;
    return middle == 0
        ? sets.get(0)
        : unionOf(sets.subList(0, middle)).union(unionOf(sets.subList(middle, sets.size())));
  }

  /** Returns the lowest unprocessed offset. */
  public long offset() {
    return offset;
  }

  public int ranges() {
    return bounds.length / 2;
  }

  public long first(int range) {
    return bounds[2 * range];
  }

  public long end(int range) {
    return bounds[2 * range + 1];
  }

  /** Returns the offset after the highest processed record. */
  public long end() {
    return bounds.length == 0 ? offset : bounds[bounds.length - 1];
  }

  public List<Long> bounds() {
    return Arrays.stream(bounds).boxed().toList();
  }

  /** Counts the processed offsets above {@link #offset}. */
  public long countInRanges() {
    return end() - offset - countUnprocessed(offset, end());
  }

  /** Counts the unprocessed offsets in {@code [from, to)}. */
  public long countUnprocessed(long from, long to) {
    long start = Math.max(from, offset);
    if (start >= to) {
      return 0;
    }
    long missing = to - start;
    for (int i = 0; i < bounds.length && bounds[i] < to; i += 2) {
      missing -= Math.max(0, Math.min(bounds[i + 1], to) - Math.max(bounds[i], start));
    }
    return missing;
  }

  /** Returns the first unprocessed offset at or above {@code from}. */
  public long firstUnprocessed(long from) {
    long at = Math.max(from, offset);
    int range = firstRangeEndingAbove(at);
    return range < ranges() && first(range) <= at ? end(range) : at;
  }

  /**
   * Returns the subset that fits into a message: the offset, and the first ranges from {@code from}
   * on.
   */
  public ProcessedOffsets page(long from) {
    int start = 2 * firstRangeEndingAbove(from);
    int end = Math.min(bounds.length, start + 2 * ProcessedRanges.MAX_PER_MESSAGE);
    long[] page = Arrays.copyOfRange(bounds, start, end);
    if (page.length > 0) {
      page[0] = Math.max(page[0], from);
    }
    return new ProcessedOffsets(offset, page);
  }

  private int firstRangeEndingAbove(long at) {
    int found = Arrays.binarySearch(bounds, at);
    int firstBoundAbove = found >= 0 ? found + 1 : -found - 1;
    return firstBoundAbove / 2;
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof ProcessedOffsets that
        && offset == that.offset
        && Arrays.equals(bounds, that.bounds);
  }

  @Override
  public int hashCode() {
    return 31 * Long.hashCode(offset) + Arrays.hashCode(bounds);
  }

  @Override
  public String toString() {
    return bounds.length == 0 ? "up to " + offset : "up to " + offset + " and " + bounds();
  }
}
