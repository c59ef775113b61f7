package io.millrace.client.internal.group;

import io.millrace.client.admin.ProcessedRange;
import io.millrace.protocol.topic.ProcessedRanges;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;

/**
 * Tracks which records of a partition are processed when they finish out of order.
 *
 * <pre>
 *   done | open  done  open  done | unread  inherited  unread
 *        ^ committed              ^ position
 * </pre>
 *
 * <p>Only open offsets, which are taken but not done, are stored. Every other offset below the
 * position is done or holds no record. Inherited ranges were processed by a previous owner.
 *
 * <p>With n open offsets and k inherited ranges, a commit needs at most n + k ranges in any
 * completion order. {@link #mayTake} keeps that sum within {@code maxRanges}, so that every commit
 * is exact. Not thread-safe.
 */
final class PartitionProgress {

  private final int maxRanges;
  private final OpenOffsets open = new OpenOffsets();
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

  /** Returns the next offset to read. */
  long position() {
    return position;
  }

  /** Returns whether a previous owner has already processed the record. */
  boolean isInherited(long offset) {
    if (inherited.isEmpty()) {
      return false; // Saves boxing the offset of every record.
    }
    Map.Entry<Long, Long> range = inherited.floorEntry(offset);
    return range != null && offset < range.getValue();
  }

  /** Returns whether another record may be open. One is always allowed, to ensure progress. */
  boolean mayTake() {
    return open.isEmpty() || open.size() + inherited.size() < maxRanges;
  }

  /** Opens a record. Offsets must ascend. */
  void take(long offset) {
    if (offset < position || isInherited(offset)) {
      throw new IllegalArgumentException(
          "offset " + offset + " was already taken or processed; the position is " + position);
    }
    open.add(offset);
    if (!inherited.isEmpty()) {
      inherited.headMap(offset).clear();
    }
    position = offset + 1;
    skipInherited();
    version++;
  }

  /** Marks a record as processed. Returns false if it was not open. */
  boolean done(long offset) {
    boolean removed = open.remove(offset);
    if (removed) {
      version++;
    }
    return removed;
  }

  /**
   * Undoes {@link #done}. Returns false without a change if one commit could not hold the result. A
   * rewind in parts would briefly mark processed records as unprocessed.
   */
  boolean reopen(Collection<Long> offsets) {
    offsets.stream().sorted().forEach(open::add);
    if (current().above().size() > Math.min(maxRanges, ProcessedRanges.MAX_PER_MESSAGE)) {
      offsets.forEach(open::remove);
      return false;
    }
    version++;
    return true;
  }

  /**
   * Advances the position over offsets that hold no records. Ignored while records are open,
   * because it would need another range.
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

  /** Returns the lowest open offset, or -1. */
  long oldestOpen() {
    return open.isEmpty() ? -1 : open.get(0);
  }

  long committed() {
    return open.isEmpty() ? position : open.get(0);
  }

  /** Returns a counter that increases whenever {@link #current} may have changed. */
  long version() {
    return version;
  }

  ProcessedOffsets current() {
    List<ProcessedRange> above = new ArrayList<>();
    for (int i = 0; i < open.size(); i++) {
      long first = open.get(i) + 1;
      long end = i + 1 < open.size() ? open.get(i + 1) : position;
      if (first < end) {
        above.add(new ProcessedRange(first, end));
      }
    }
    inherited.forEach((first, end) -> above.add(new ProcessedRange(first, end)));
    return new ProcessedOffsets(committed(), above);
  }

  /** Returns what {@link #current} would be if these open offsets were done. Changes nothing. */
  ProcessedOffsets currentWith(Collection<Long> done) {
    PartitionProgress copy =
        new PartitionProgress(new ProcessedOffsets(position, List.of()), maxRanges);
    copy.inherited.putAll(inherited);
    for (int i = 0; i < open.size(); i++) {
      copy.open.add(open.get(i));
    }
    done.forEach(copy::done);
    return copy.current();
  }

  @Override
  public String toString() {
    return open.size() + " open, committed " + committed() + ", position " + position;
  }
}
