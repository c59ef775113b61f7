package io.millrace.broker.queue;

import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;

/**
 * The records that await their first delivery, by priority. Higher priorities go first, but a
 * waiting lower one still gets a small share, so that it cannot starve. Not thread-safe.
 */
final class ReadyRecords {

  private static final class Level {
    /** The level earns one delivery for this many deliveries from higher levels. */
    final int patience;

    /** The unfinished records with this priority. Normal priority is implicit. */
    final OffsetSet members = new OffsetSet();

    final OffsetSet ready = new OffsetSet();
    long overtaken;

    Level(int patience) {
      this.patience = patience;
    }
  }

  private final Level high = new Level(1);
  private final Level normal = new Level(16);
  private final Level low = new Level(64);
  private final List<Level> levels = List.of(high, normal, low);

  /** Sets the priority with which a record will be added. */
  void setPriority(long offset, int priority) {
    if (priority != QueueRecord.NORMAL_PRIORITY) {
      levels.get(priority).members.add(offset);
    }
  }

  private Level levelOf(long offset) {
    if (high.members.contains(offset)) {
      return high;
    }
    return low.members.contains(offset) ? low : normal;
  }

  void add(long offset) {
    levelOf(offset).ready.add(offset);
  }

  /** Returns the next records to deliver, without removing them. */
  List<Long> peek(int maxCount, long endOffset) {
    Set<Long> next = new LinkedHashSet<>();
    for (Level level : List.of(low, normal)) {
      next.addAll(level.ready.first(Math.min(maxCount, level.overtaken / level.patience)));
    }
    levels.forEach(level -> next.addAll(level.ready.first(maxCount)));
    return next.stream().filter(offset -> offset < endOffset).limit(maxCount).toList();
  }

  /** Removes a record and charges its delivery to its priority. */
  void take(long offset) {
    Level level = levelOf(offset);
    if (remove(offset)) {
      level.overtaken = level.ready.isEmpty() ? 0 : Math.max(0, level.overtaken - level.patience);
      for (Level lower : levels.subList(levels.indexOf(level) + 1, levels.size())) {
        lower.overtaken = lower.ready.isEmpty() ? 0 : lower.overtaken + 1;
      }
    }
  }

  /** Forgets a record and returns whether it was ready. */
  boolean remove(long offset) {
    Level level = levelOf(offset);
    level.members.remove(offset);
    return level.ready.remove(offset);
  }

  long size() {
    return high.ready.size() + normal.ready.size() + low.ready.size();
  }

  /** See {@link OffsetSet#compress}. */
  long compress() {
    return levels.stream()
        .mapToLong(level -> level.members.compress() + level.ready.compress())
        .sum();
  }
}
