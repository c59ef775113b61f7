package io.millrace.protocol.queue;

import static io.millrace.protocol.message.QueuePriority.PRIORITY_LOW;
import static io.millrace.protocol.message.QueuePriority.PRIORITY_NORMAL;

import io.millrace.protocol.message.QueuePriority;
import java.util.Collections;
import java.util.List;
import java.util.Set;

/**
 * Decides which priority is served next. The highest one that is ready goes first. Strict priority
 * would starve the others under a steady stream of urgent records, so a waiting priority earns one
 * delivery each time that enough higher records have overtaken it:
 *
 * <pre>
 * high and normal are ready    16 high, 1 normal, 16 high, 1 normal, ...
 * normal and low are ready     64 normal, 1 low, 64 normal, 1 low, ...
 * the same in batches of 640   640 normal, 10 low, 640 normal, 10 low, ...
 * </pre>
 *
 * <p>This is a form of deficit round robin (Shreedhar and Varghese, SIGCOMM 1995). Every choice
 * that orders deliveries uses it: a broker's among its partitions, and a consumer's among brokers
 * and among its prefetched records. Not thread-safe.
 */
public final class PriorityTurns {

  /** The right to deliver up to {@code maxRecords} records of one priority. */
  public record Turn(QueuePriority priority, int maxRecords) {}

  private static final class Waiting {
    final QueuePriority priority;

    /** The number of higher deliveries that earn one delivery. */
    final int maxOvertaken;

    long overtaken;

    Waiting(QueuePriority priority, int maxOvertaken) {
      this.priority = priority;
      this.maxOvertaken = maxOvertaken;
    }
  }

  private final List<Waiting> lowestFirst =
      List.of(new Waiting(PRIORITY_LOW, 64), new Waiting(PRIORITY_NORMAL, 16));

  /**
   * Returns the next turn, without taking it.
   *
   * @param ready the priorities that have records; must not be empty
   * @param wanted the most records that the caller can deliver; must be positive
   */
  public Turn peek(Set<QueuePriority> ready, int wanted) {
    QueuePriority highest = Collections.max(ready);
    for (Waiting each : lowestFirst) {
      long earned = each.overtaken / each.maxOvertaken;
      if (earned > 0 && each.priority != highest && ready.contains(each.priority)) {
        return new Turn(each.priority, (int) Math.min(wanted, earned));
      }
    }
    return new Turn(highest, wanted);
  }

  /** Counts delivered records, given the priorities that were ready when they were chosen. */
  public void delivered(QueuePriority priority, int records, Set<QueuePriority> ready) {
    for (Waiting each : lowestFirst) {
      if (!ready.contains(each.priority)) {
        each.overtaken = 0;
      } else if (each.priority == priority) {
        each.overtaken = Math.max(0, each.overtaken - (long) records * each.maxOvertaken);
      } else if (each.priority.compareTo(priority) < 0) {
        each.overtaken += records;
      }
    }
  }
}
