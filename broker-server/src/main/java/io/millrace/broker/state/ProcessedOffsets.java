package io.millrace.broker.state;

import java.util.Arrays;
import java.util.List;

/**
 * What a group has processed of one partition: everything below an offset, and ranges above it.
 *
 * <p>Owns: immutable values. The ranges are ascending, do not touch each other, and begin above the
 * offset: equal sets are equal objects.
 */
public final class ProcessedOffsets {

  /**
   * Ranges that are kept. A set with more loses its highest ones: those records are delivered
   * again, none is skipped. What replicas agree on depends on this number.
   */
  public static final int MAX_RANGES = 1000;

  private static final long[] NONE = {};

  private final long offset;

  /** First and end of each range. */
  private final long[] bounds;

  private ProcessedOffsets(long offset, long[] bounds) {
    this.offset = offset;
    this.bounds = bounds;
  }

  public static ProcessedOffsets upTo(long offset) {
    return new ProcessedOffsets(offset, NONE);
  }

  /**
   * @param ranges first and end of each, see {@link #validate}
   */
  public static ProcessedOffsets of(long offset, long[] ranges) {
    return normalize(offset, ranges, ranges.length);
  }

  public static ProcessedOffsets of(long offset, List<Long> ranges) {
    return of(offset, ranges.stream().mapToLong(Long::longValue).toArray());
  }

  /** Why this is no set of processed records, or null. Ranges may touch the offset. */
  public static String validate(long offset, List<Long> ranges) {
    if (offset < 0) {
      return "offset " + offset + " is negative";
    }
    if (ranges.size() % 2 != 0 || ranges.size() > 2 * MAX_RANGES) {
      return ranges.size() / 2 + " processed ranges; at most " + MAX_RANGES + " are kept";
    }
    long last = offset;
    for (int i = 0; i < ranges.size(); i += 2) {
      long first = ranges.get(i);
      long end = ranges.get(i + 1);
      if (first < last || end <= first) {
        return "processed range "
            + first
            + " to "
            + end
            + " is empty or begins below "
            + last
            + ", where the one before it ends";
      }
      last = end;
    }
    return null;
  }

  /** Joins ranges that touch, lets the offset swallow what touches it, keeps the lowest ones. */
  private static ProcessedOffsets normalize(long offset, long[] ascending, int length) {
    long from = offset;
    long[] joined = new long[length];
    int size = 0;
    for (int i = 0; i < length; i += 2) {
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
    return new ProcessedOffsets(from, Arrays.copyOf(joined, Math.min(size, 2 * MAX_RANGES)));
  }

  /** What is in one of both. */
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
      long[] from = takeMine ? bounds : other.bounds;
      int at = takeMine ? mine : theirs;
      merged[size++] = from[at];
      merged[size++] = from[at + 1];
      if (takeMine) {
        mine += 2;
      } else {
        theirs += 2;
      }
    }
    return normalize(Math.max(offset, other.offset), merged, size);
  }

  /** Everything below is processed, and this is not. */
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

  /** Behind the highest processed record. */
  public long end() {
    return bounds.length == 0 ? offset : bounds[bounds.length - 1];
  }

  public List<Long> bounds() {
    return Arrays.stream(bounds).boxed().toList();
  }

  public boolean contains(long record) {
    if (record < offset) {
      return true;
    }
    int at = Arrays.binarySearch(bounds, record);
    // At a first bound it is inside, at an end bound outside; in between the parity says it.
    return at >= 0 ? at % 2 == 0 : (-at - 1) % 2 == 1;
  }

  /** Records from {@code from} up to {@code to} (exclusive) that are not processed. */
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

  /** First record at or above {@code from} that is not processed. */
  public long firstUnprocessed(long from) {
    long at = Math.max(from, offset);
    for (int i = 0; i < bounds.length && bounds[i] <= at; i += 2) {
      at = Math.max(at, bounds[i + 1]);
    }
    return at;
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
