package io.millrace.queue.index;

import static io.millrace.protocol.message.QueuePriority.PRIORITY_HIGH;
import static io.millrace.protocol.message.QueuePriority.PRIORITY_LOW;
import static io.millrace.protocol.message.QueuePriority.PRIORITY_NORMAL;
import static java.util.Objects.requireNonNull;

import io.millrace.protocol.message.QueuePriority;
import io.millrace.queue.state.OffsetSet;
import java.util.EnumMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Stream;

/**
 * The records of one partition that can be leased, by priority.
 *
 * <p>Within a priority, redeliveries go first, because their records have waited longest. Two rules
 * keep a record that is released again and again from starving the others. Redeliveries are served
 * in the order in which they became due, and first deliveries get a share of the turns.
 *
 * <p>Not thread-safe.
 */
public final class ReadyRecords {

  /** The number of redeliveries that earn one first delivery. */
  private static final int REDELIVERIES_PER_FIRST_DELIVERY = 16;

  private static final class Level {
    /** The unfinished records with this priority. Normal priority is implicit. */
    final OffsetSet members = new OffsetSet();

    final OffsetSet fresh = new OffsetSet();
    final Set<Long> redeliveries = new LinkedHashSet<>();
    long overtaken;
  }

  private final Level high = new Level();
  private final Level normal = new Level();
  private final Level low = new Level();
  private final Map<QueuePriority, Level> levels =
      new EnumMap<>(Map.of(PRIORITY_HIGH, high, PRIORITY_NORMAL, normal, PRIORITY_LOW, low));

  /** Sets the priority with which a record will be added, until it is {@link #forget forgotten}. */
  void setPriority(long offset, QueuePriority priority) {
    if (priority != PRIORITY_NORMAL) {
      requireNonNull(levels.get(priority)).members.add(offset);
    }
  }

  private Level levelOf(long offset) {
    if (high.members.contains(offset)) {
      return high;
    }
    return low.members.contains(offset) ? low : normal;
  }

  void addFresh(long offset) {
    levelOf(offset).fresh.add(offset);
  }

  void addRedelivery(long offset) {
    levelOf(offset).redeliveries.add(offset);
  }

  /**
   * Returns the next records of one priority, without removing them.
   *
   * @param maxFresh the most first deliveries, which must also be below {@code endOffset}
   */
  public List<Long> peek(QueuePriority priority, int maxCount, int maxFresh, long endOffset) {
    Level level = levels.get(priority);
    if (requireNonNull(level).fresh.isEmpty() && level.redeliveries.isEmpty()) {
      return List.of();
    }
    List<Long> fresh =
        level.fresh.first(maxFresh).stream().filter(offset -> offset < endOffset).toList();
    int earned = (int) Math.min(fresh.size(), level.overtaken / REDELIVERIES_PER_FIRST_DELIVERY);
    return Stream.of(
            fresh.subList(0, earned),
            level.redeliveries.stream().limit(maxCount).toList(),
            fresh.subList(earned, fresh.size()))
        .flatMap(List::stream)
        .limit(maxCount)
        .toList();
  }

  /** Removes a record that is being delivered, and counts whom it has overtaken. */
  void take(long offset) {
    Level level = levelOf(offset);
    if (level.fresh.remove(offset)) {
      level.overtaken = Math.max(0, level.overtaken - REDELIVERIES_PER_FIRST_DELIVERY);
    } else if (level.redeliveries.remove(offset)) {
      level.overtaken = level.fresh.isEmpty() ? 0 : level.overtaken + 1;
    }
  }

  /** Removes a record that will not be delivered again. */
  void forget(long offset) {
    Level level = levelOf(offset);
    level.members.remove(offset);
    level.fresh.remove(offset);
    level.redeliveries.remove(offset);
  }

  /** Returns the number of records that await their first delivery. */
  public long freshCount() {
    return high.fresh.size() + normal.fresh.size() + low.fresh.size();
  }

  /** Returns the lowest offset that awaits its first delivery, or {@code Long.MAX_VALUE}. */
  long firstFresh() {
    long first = Long.MAX_VALUE;
    for (Level level : levels.values()) {
      if (!level.fresh.isEmpty()) {
        first = Math.min(first, level.fresh.first(1).get(0));
      }
    }
    return first;
  }

  /** See {@link OffsetSet#compress}. */
  long compress() {
    return levels.values().stream()
        .mapToLong(level -> level.members.compress() + level.fresh.compress())
        .sum();
  }
}
