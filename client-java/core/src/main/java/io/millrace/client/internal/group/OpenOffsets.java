package io.millrace.client.internal.group;

import java.util.Arrays;

/**
 * A sorted set of offsets in an array. Adding the highest and removing the lowest offset, which a
 * consumer does for nearly every record, take amortized constant time. Not thread-safe.
 */
final class OpenOffsets {
  private static final int MIN_GROWTH = 16;

  private long[] offsets = {};
  private int start;
  private int end;

  int size() {
    return end - start;
  }

  boolean isEmpty() {
    return start == end;
  }

  /** Returns the offset with this rank, from 0 for the lowest. */
  long get(int rank) {
    return offsets[start + rank];
  }

  /** Adds an offset that is not in the set. */
  void add(long offset) {
    if (end == offsets.length) {
      offsets = Arrays.copyOfRange(offsets, start, end + Math.max(MIN_GROWTH, size()));
      end -= start;
      start = 0;
    }
    int at = end++;
    for (; at > start && offsets[at - 1] > offset; at--) {
      offsets[at] = offsets[at - 1];
    }
    offsets[at] = offset;
  }

  /** Returns false if the offset was not in the set. */
  boolean remove(long offset) {
    if (isEmpty() || offsets[start] != offset) {
      int at = Arrays.binarySearch(offsets, start, end, offset);
      if (at < 0) {
        return false;
      }
      if (end - at < at - start) { // Move the shorter side.
        System.arraycopy(offsets, at + 1, offsets, at, end - at - 1);
        end--;
        return true;
      }
      System.arraycopy(offsets, start, offsets, start + 1, at - start);
    }
    start++;
    return true;
  }
}
