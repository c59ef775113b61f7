package io.millrace.broker.cluster.controller;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * Chooses the next leadership transfer that evens out the number of leaders per broker.
 *
 * <p>A transfer is useful if the source leads at least two more partitions than the destination, or
 * one more if the destination is the preferred leader. The first kind lowers the sum of squared
 * leader counts. The second keeps that sum and adds a preferred leader. Balancing therefore
 * terminates.
 */
public final class LeaderBalancePlanner {

  private LeaderBalancePlanner() {}

  /**
   * A partition that has a leader.
   *
   * @param targets the brokers to which its leadership may be transferred now
   */
  public record Candidate(RaftGroupId key, int leader, int preferred, List<Integer> targets) {}

  public record Move(RaftGroupId key, int from, int to) {}

  /** Returns the best transfer, or empty if no single transfer improves the balance. */
  public static Optional<Move> decide(Collection<Candidate> partitions) {
    Map<Integer, Integer> counts = new HashMap<>();
    partitions.forEach(p -> counts.merge(p.leader(), 1, Integer::sum));
    Move best = null;
    long bestScore = 0;
    for (Candidate partition : partitions) {
      for (int to : partition.targets()) {
        long score = score(partition, to, counts);
        if (score > bestScore
            || (score == bestScore && best != null && isBefore(partition, to, best))) {
          bestScore = score;
          best = new Move(partition.key(), partition.leader(), to);
        }
      }
    }
    return Optional.ofNullable(best);
  }

  /** Returns the benefit of a transfer, or 0 if it has none. */
  private static long score(Candidate partition, int to, Map<Integer, Integer> counts) {
    if (to == partition.leader()) {
      return 0;
    }
    int difference = requireNonNull(counts.get(partition.leader())) - counts.getOrDefault(to, 0);
    boolean preferred = to == partition.preferred();
    boolean fromPreferred = partition.leader() == partition.preferred();
    if (difference >= 2) {
      return 4L * difference + (preferred ? 2 : 0) + (fromPreferred ? 0 : 1);
    }
    return difference == 1 && preferred ? 1 : 0;
  }

  private static boolean isBefore(Candidate partition, int to, Move best) {
    int byKey = partition.key().compareTo(best.key());
    return byKey < 0 || (byKey == 0 && to < best.to());
  }
}
