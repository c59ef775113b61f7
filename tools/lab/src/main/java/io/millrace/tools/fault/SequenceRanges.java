package io.millrace.tools.fault;

import java.util.Map;
import java.util.TreeMap;

/** A set of numbers stored as ranges, because an outage rejects many consecutive records. */
final class SequenceRanges {
  /** Maps the start of each range to its exclusive end. */
  private final TreeMap<Long, Long> ends = new TreeMap<>();

  void add(long number) {
    if (contains(number)) {
      return;
    }
    long first = number;
    long end = number + 1;
    Map.Entry<Long, Long> before = ends.floorEntry(number);
    if (before != null && before.getValue() == number) {
      first = before.getKey();
    }
    Long after = ends.remove(end);
    if (after != null) {
      end = after;
    }
    ends.put(first, end);
  }

  boolean contains(long number) {
    Map.Entry<Long, Long> range = ends.floorEntry(number);
    return range != null && number < range.getValue();
  }

  int ranges() {
    return ends.size();
  }
}
