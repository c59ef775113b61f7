package io.millrace.queue.engine;

import static io.millrace.protocol.message.QueuePriority.PRIORITY_HIGH;
import static io.millrace.protocol.message.QueuePriority.PRIORITY_LOW;
import static io.millrace.protocol.message.QueuePriority.PRIORITY_NONE;
import static io.millrace.protocol.message.QueuePriority.PRIORITY_NORMAL;

import io.millrace.protocol.message.QueuePriority;
import io.millrace.protocol.queue.PriorityTurns;
import io.millrace.protocol.queue.PriorityTurns.Turn;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.function.ToIntBiFunction;

/**
 * Chooses the priority and the partition that a poll gets its records from.
 *
 * <p>The priority is chosen first, over all partitions. If the partition were chosen first, the
 * urgent records of one partition would wait for the backlogs of all others. The partitions that
 * have the chosen priority then take turns. Not thread-safe.
 */
final class PartitionChooser {

  private static final List<QueuePriority> HIGHEST_FIRST =
      List.of(PRIORITY_HIGH, PRIORITY_NORMAL, PRIORITY_LOW);

  /** A partition that records can be leased from. */
  interface Candidate {
    boolean hasReady(QueuePriority priority);
  }

  private final PriorityTurns turns = new PriorityTurns();

  /** For each priority, the position in the list at which the next search starts. */
  private final int[] cursors = new int[PRIORITY_HIGH.getNumber() + 1];

  /** Returns the highest priority that is ready in any partition, or {@code PRIORITY_NONE}. */
  static QueuePriority highestReady(List<? extends Candidate> partitions) {
    for (QueuePriority priority : HIGHEST_FIRST) {
      if (isReady(priority, partitions)) {
        return priority;
      }
    }
    return PRIORITY_NONE;
  }

  /** Returns whether a record with at least the given priority is ready. */
  static boolean hasReadyFrom(QueuePriority minPriority, List<? extends Candidate> partitions) {
    QueuePriority highest = highestReady(partitions);
    return highest != PRIORITY_NONE && highest.compareTo(minPriority) >= 0;
  }

  private static boolean isReady(QueuePriority priority, List<? extends Candidate> partitions) {
    for (Candidate partition : partitions) {
      if (partition.hasReady(priority)) {
        return true;
      }
    }
    return false;
  }

  /**
   * Gives the next turn to one of the partitions, of which at least one must have a ready record.
   *
   * @param lease leases the records of a turn, and returns their number
   */
  <P extends Candidate> void serve(List<P> partitions, int wanted, ToIntBiFunction<P, Turn> lease) {
    Set<QueuePriority> ready = EnumSet.copyOf(HIGHEST_FIRST);
    ready.removeIf(priority -> !isReady(priority, partitions));
    Turn turn = turns.peek(ready, wanted);
    int position = cursors[turn.priority().getNumber()] % partitions.size();
    while (!partitions.get(position).hasReady(turn.priority())) {
      position = (position + 1) % partitions.size();
    }
    cursors[turn.priority().getNumber()] = position + 1;
    turns.delivered(turn.priority(), lease.applyAsInt(partitions.get(position), turn), ready);
  }
}
