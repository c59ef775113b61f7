package io.millrace.broker.limit;

import io.millrace.broker.common.SharedBudget;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.IntSupplier;

/**
 * Divides a broker's limit among the brokers that lead partitions.
 *
 * <p>A follower cannot reject what a leader has accepted, and it may learn of that much later. If
 * each leader checked only its own total, they would all spend the same free memory:
 *
 * <pre>
 * brokers 1, 2 and 3 each see 12 MiB free, and each accept commits that take 12 MiB
 * the entries reach the followers, and each broker holds 36 MiB
 * </pre>
 *
 * <p>So the leaders get equal shares, which needs no messages between them. A broker that takes
 * over partitions can end up above its share. It then cannot grow, and the others divide the rest:
 *
 * <pre>
 * limit 12 MiB                     brokers lead    and may grow to
 * at first                         0, 0, 0         4, 4, 4
 * broker 3 is down                 3, 3            6, 6
 * broker 1 has taken over much     8, 1, 0         8, 2, 2
 * </pre>
 *
 * <p>Thread-safe.
 */
final class LeaderShares {

  private final long limit;
  private final IntSupplier leaderCount;

  /** The state in the local replicas, by their last known leader. */
  private final Map<Integer, SharedBudget> byLeader = new ConcurrentHashMap<>();

  LeaderShares(long limit, IntSupplier leaderCount) {
    this.limit = limit;
    this.leaderCount = leaderCount;
  }

  /** Returns the usage of the local replicas that a broker leads. */
  SharedBudget ledBy(int leader) {
    return byLeader.computeIfAbsent(leader, absent -> new SharedBudget(limit, 0, Quota.SHARE));
  }

  /** Returns the bytes that the partitions which this broker leads may use together. */
  long localShare() {
    long[] others =
        byLeader.keySet().stream()
            .filter(leader -> leader != Quota.THIS_BROKER && leader != Quota.NO_LEADER)
            .mapToLong(leader -> ledBy(leader).used())
            .sorted()
            .toArray();
    long rest = limit - ledBy(Quota.NO_LEADER).used();
    int leaders = Math.max(1, leaderCount.getAsInt());
    for (int i = others.length - 1; i >= 0 && leaders > 1 && others[i] > rest / leaders; i--) {
      rest -= others[i];
      leaders--;
    }
    return Math.max(0, rest / leaders);
  }
}
