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
 * <p>Within a priority, redeliveries and first deliveries take turns to fill a response. So neither
 * a backlog nor records that return again and again can starve the other kind. Redeliveries are
 * served in the order in which they became due.
 *
 * <p>Not thread-safe.
 */
public final class ReadyRecords {

  private static final class Level {
    /** The unfinished records with this priority. Normal priority is implicit. */
    final OffsetSet members = new OffsetSet();

    final OffsetSet fresh = new OffsetSet();
    final Set<Long> redeliveries = new LinkedHashSet<>();
    boolean redeliveriesFirst = true;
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
  public List<Long> peek(
      QueuePriority priority, int maxCount, int maxRedeliveries, int maxFresh, long endOffset) {
    Level level = levels.get(priority);
    if (requireNonNull(level).fresh.isEmpty() && level.redeliveries.isEmpty()) {
      return List.of();
    }
    Stream<Long> fresh = level.fresh.first(maxFresh).stream().filter(offset -> offset < endOffset);
    Stream<Long> again = level.redeliveries.stream().limit(maxRedeliveries);
    return (level.redeliveriesFirst ? Stream.concat(again, fresh) : Stream.concat(fresh, again))
        .limit(maxCount)
        .toList();
  }

  /** Removes a record that is being delivered, and gives the next turn to the other kind. */
  void take(long offset) {
    Level level = levelOf(offset);
    if (level.fresh.remove(offset)) {
      level.redeliveriesFirst = true;
    } else if (level.redeliveries.remove(offset)) {
      level.redeliveriesFirst = level.fresh.isEmpty();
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
