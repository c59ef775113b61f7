package io.millrace.broker.growth;

import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.partition.growth.BarrierGate;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;

/**
 * Determines which partitions can hold older records of a partition's keys.
 *
 * <p>A key with hash h moves from partition h mod m to h mod n. By the Chinese remainder theorem,
 * some key moves from p to q exactly if p and q are congruent modulo gcd(m, n). From 6 to 12
 * partitions, 7 gets keys only from 1, and 1 from no other. From 6 to 9, 7 gets keys from 1 and 4,
 * which also exchange keys.
 *
 * @param counts every partition count that the topic has had, ascending
 */
record KeyMoves(List<Integer> counts) {

  static KeyMoves of(TopicEntry topic) {
    List<Integer> counts = new ArrayList<>(topic.previousCounts());
    counts.add(topic.partitions().size());
    return new KeyMoves(counts);
  }

  /**
   * Decides which barriers of a partition a group may pass.
   *
   * @param reached for each partition whose leader has responded, the partition count of the last
   *     barrier that the group has reached there
   */
  BarrierGate.Check check(int partition, Map<Integer, Integer> reached) {
    for (int to = 1; to < counts.size(); to++) {
      Set<Integer> awaited =
          partition < counts.get(to) ? awaited(partition, to, reached) : Set.of();
      if (!awaited.isEmpty()) {
        return new BarrierGate.Check(counts.get(to - 1), awaited);
      }
    }
    return new BarrierGate.Check(counts.get(counts.size() - 1), Set.of());
  }

  /** Considers all earlier counts, because a key may have no records under the previous one. */
  private Set<Integer> awaited(int partition, int to, Map<Integer, Integer> reached) {
    Set<Integer> awaited = new TreeSet<>();
    for (int from = 0; from < to; from++) {
      int step = gcd(counts.get(from), counts.get(to));
      for (int source = partition % step; source < counts.get(from); source += step) {
        if (source != partition && reached.getOrDefault(source, 0) <= counts.get(from)) {
          awaited.add(source);
        }
      }
    }
    return awaited;
  }

  private static int gcd(int a, int b) {
    return b == 0 ? a : gcd(b, a % b);
  }
}
