package io.millrace.transaction;

import io.millrace.broker.log.AbortedOffsets;
import java.util.Arrays;
import java.util.List;
import java.util.stream.IntStream;

/**
 * A set of offsets, stored as ascending ranges with gaps between them. It takes 16 bytes for a
 * range of any length. Thread-safe.
 */
final class OffsetRanges implements AbortedOffsets {

  /** The first offset and the exclusive end of each range. Strictly ascending up to the size. */
  private long[] bounds = {};

  private int size;

  /** Adds a range that starts at or after the end of all others. */
  synchronized void append(long first, long end) {
    if (size > 0 && bounds[size - 1] == first) {
      bounds[size - 1] = end;
      return;
    }
    if (size == bounds.length) {
      bounds = Arrays.copyOf(bounds, size + 2 * (1 + size / 8));
    }
    bounds[size++] = first;
    bounds[size++] = end;
  }

  /** Adds a disjoint set. Only the ranges after its first offset move, which are usually few. */
  synchronized void addAll(OffsetRanges other) {
    int from = rank(other.next(0)) & ~1;
    long[] mine = Arrays.copyOfRange(bounds, from, size);
    size = from;
    int m = 0;
    int o = 0;
    while (m < mine.length || o < other.size) {
      if (o == other.size || (m < mine.length && mine[m] < other.bounds[o])) {
        append(mine[m++], mine[m++]);
      } else {
        append(other.bounds[o++], other.bounds[o++]);
      }
    }
  }

  synchronized void removeBelow(long offset) {
    int rank = rank(offset);
    if (rank > 0) {
      bounds = Arrays.copyOfRange(bounds, rank & ~1, size);
      size = bounds.length;
      if (isInside(rank)) {
        bounds[0] = offset;
      }
    }
  }

  /** Returns the number of bounds at or below an offset. */
  private int rank(long offset) {
    int found = Arrays.binarySearch(bounds, 0, size, offset);
    return found >= 0 ? found + 1 : -found - 1;
  }

  /** An offset is in the set if a range has begun, and not ended, at or below it. */
  private static boolean isInside(int rank) {
    return rank % 2 == 1;
  }

  @Override
  public synchronized long next(long offset) {
    int rank = rank(offset);
    return isInside(rank) ? offset : rank == size ? Long.MAX_VALUE : bounds[rank];
  }

  @Override
  public synchronized long skip(long offset) {
    int rank = rank(offset);
    return isInside(rank) ? bounds[rank] : offset;
  }

  @Override
  public synchronized long trim(long end) {
    int rank = rank(end - 1);
    return isInside(rank) ? bounds[rank - 1] : end;
  }

  @Override
  public synchronized long count(long from, long to) {
    long count = 0;
    for (int i = rank(from) & ~1; i < size && bounds[i] < to; i += 2) {
      count += Math.max(0, Math.min(bounds[i + 1], to) - Math.max(bounds[i], from));
    }
    return count;
  }

  synchronized long bytes() {
    return (long) Long.BYTES * size;
  }

  /** Returns the distances between the bounds, which are short as varints. */
  synchronized List<Long> toImage() {
    return IntStream.range(0, size)
        .mapToObj(i -> bounds[i] - (i == 0 ? 0 : bounds[i - 1]))
        .toList();
  }

  synchronized void restore(List<Long> image) {
    size = image.size();
    bounds = new long[size];
    Arrays.setAll(bounds, i -> image.get(i) + (i == 0 ? 0 : bounds[i - 1]));
  }
}
