package io.millrace.tools.backup;

import java.util.ArrayList;
import java.util.List;

/** The indexes or offsets from {@code first} inclusive to {@code end} exclusive. */
record Range(long first, long end) {

  boolean contains(long value) {
    return value >= first && value < end;
  }

  boolean overlaps(Range other) {
    return Math.max(first, other.first) < Math.min(end, other.end);
  }

  /** Joins the ranges that overlap or touch, and drops empty ones. They must be sorted by first. */
  static List<Range> merge(List<Range> ranges) {
    List<Range> merged = new ArrayList<>();
    for (Range range : ranges) {
      int last = merged.size() - 1;
      if (last >= 0 && range.first <= merged.get(last).end) {
        Range previous = merged.get(last);
        merged.set(last, new Range(previous.first, Math.max(previous.end, range.end)));
      } else if (range.first < range.end) {
        merged.add(range);
      }
    }
    return merged;
  }

  /** Returns the parts of this range that are in none of the others, which are sorted by first. */
  List<Range> without(List<Range> others) {
    List<Range> parts = new ArrayList<>();
    long next = first;
    for (Range other : merge(others)) {
      parts.add(new Range(next, Math.min(other.first, end)));
      next = Math.max(next, other.end);
    }
    parts.add(new Range(next, end));
    parts.removeIf(part -> part.first >= part.end);
    return parts;
  }
}
