package io.millrace.client.internal.group;

import io.millrace.client.admin.ProcessedRange;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;

/**
 * Which records of one partition a member has been given and has not processed, and so which ones
 * are done.
 *
 * <pre>
 *   done | open  done  open | done             known   | not looked at
 *        committed          |     position             known: done by an earlier owner
 * </pre>
 *
 * <p>Only what is open is kept: every offset below the position that is not open is done, or never
 * was a record. So gaps cost nothing and need no care.
 *
 * <p>Owns: open offsets and the spans that an earlier owner had done above its committed offset.
 * Both are bounded together: {@link #current} never has more than {@code maxSpans} spans, in
 * whatever order records are processed from here on, so that a restart from a commit is always
 * exact. At the bound {@link #mayTake} says no until the oldest open record is done; one record may
 * always be open.
 *
 * <p>Threads: guarded by its owner.
 */
final class PartitionProgress {

  private final int maxRanges;
  private final TreeSet<Long> open = new TreeSet<>();
  private final TreeMap<Long, Long> inherited = new TreeMap<>();
  private long position;
  private long version;

  PartitionProgress(ProcessedOffsets start, int maxRanges) {
    this.maxRanges = maxRanges;
    this.position = start.committed();
    for (ProcessedRange range : start.above()) {
      inherited.merge(range.first(), range.end(), Math::max);
    }
    skipInherited();
  }

  /** The next offset to look at: everything below was taken, is known, or is not there. */
  long position() {
    return position;
  }

  /** Done by an earlier owner: must not be given to anybody again. */
  boolean isInherited(long offset) {
    Map.Entry<Long, Long> range = inherited.floorEntry(offset);
    return range != null && offset < range.getValue();
  }

  /** Whether one more record may be open without risking an inexact commit. */
  boolean mayTake() {
    return open.isEmpty() || open.size() + inherited.size() < maxRanges;
  }

  /** A record is given to the application. In ascending order of offsets. */
  void take(long offset) {
    if (offset < position || isInherited(offset)) {
      throw new IllegalArgumentException(
          "offset " + offset + " was dealt with already: the position is " + position);
    }
    if (!mayTake()) {
      throw new IllegalStateException(open.size() + " open records are as many as can be noted");
    }
    open.add(offset);
    inherited.headMap(offset).clear();
    position = offset + 1;
    skipInherited();
    version++;
  }

  /** False when it was not open. */
  boolean done(long offset) {
    boolean removed = open.remove(offset);
    if (removed) {
      version++;
    }
    return removed;
  }

  /** These were done too early; false = there would be too many spans, and nothing has changed. */
  boolean reopen(Collection<Long> offsets) {
    open.addAll(offsets);
    if (current().above().size() > maxRanges) {
      open.removeAll(offsets);
      return false;
    }
    version++;
    return true;
  }

  /**
   * There is no record from the position up to here. Noted only while nothing is open: before that
   * it would be one more span.
   */
  void skipTo(long offset) {
    if (open.isEmpty() && offset > position) {
      inherited.headMap(offset).entrySet().removeIf(range -> range.getValue() <= offset);
      position = offset;
      Map.Entry<Long, Long> across = inherited.firstEntry();
      if (across != null && across.getKey() < offset) {
        inherited.pollFirstEntry();
        position = across.getValue();
      }
      skipInherited();
      version++;
    }
  }

  private void skipInherited() {
    Map.Entry<Long, Long> next = inherited.firstEntry();
    while (next != null && next.getKey() <= position) {
      inherited.pollFirstEntry();
      position = Math.max(position, next.getValue());
      next = inherited.firstEntry();
    }
  }

  int open() {
    return open.size();
  }

  /** The oldest record that holds the committed offset back; -1 = none. */
  long oldestOpen() {
    return open.isEmpty() ? -1 : open.first();
  }

  long committed() {
    return open.isEmpty() ? position : open.first();
  }

  /** Another number = {@link #current} may have changed. */
  long version() {
    return version;
  }

  ProcessedOffsets current() {
    List<ProcessedRange> above = new ArrayList<>();
    Iterator<Long> offsets = open.iterator();
    if (offsets.hasNext()) {
      long after = offsets.next() + 1;
      while (offsets.hasNext()) {
        long next = offsets.next();
        if (next > after) {
          above.add(new ProcessedRange(after, next));
        }
        after = next + 1;
      }
      if (position > after) {
        above.add(new ProcessedRange(after, position));
      }
    }
    inherited.forEach((first, end) -> above.add(new ProcessedRange(first, end)));
    return new ProcessedOffsets(committed(), above);
  }

  @Override
  public String toString() {
    return open.size() + " open, committed " + committed() + ", position " + position;
  }
}
