package io.millrace.broker.raft.election;

import static java.util.Objects.requireNonNull;

import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Sums up the elections that overlap in time in one log line, and warns while they keep failing.
 * Not thread-safe.
 */
final class ElectionWave {

  private static final Logger LOG = LoggerFactory.getLogger(ElectionWave.class);

  /** A wave ends after this time without a change, so that it spans the start of a new topic. */
  private static final long QUIET_MILLIS = 1000;

  private static final long FIRST_WARNING_MILLIS = 10_000;

  private final Set<String> causes = new LinkedHashSet<>();

  /** The replicas that have needed a leader, and their terms at that time. */
  private final Map<ElectionPolicy, Long> firstTerms = new LinkedHashMap<>();

  private long startMillis;
  private long warnAfterMillis;

  /** When replicas were last added or found a leader. */
  private long changeMillis;

  private long leaderless;

  boolean isOpen() {
    return !firstTerms.isEmpty();
  }

  boolean contains(ElectionPolicy replica) {
    return firstTerms.containsKey(replica);
  }

  /** After a quiet time, this begins a new wave, which takes over the groups without a leader. */
  void add(Collection<ElectionPolicy> replicas, String cause, long nowMillis) {
    if (!isOpen() || nowMillis - changeMillis >= QUIET_MILLIS) {
      logWinners();
      causes.clear();
      startMillis = nowMillis;
    }
    warnAfterMillis = nowMillis - startMillis + FIRST_WARNING_MILLIS;
    causes.add(cause);
    replicas.forEach(replica -> firstTerms.putIfAbsent(replica, replica.term()));
    changeMillis = nowMillis;
  }

  void tick(long nowMillis) {
    firstTerms.keySet().removeIf(ElectionPolicy::hasStopped);
    long before = leaderless;
    leaderless = firstTerms.keySet().stream().filter(each -> each.liveLeader() == 0).count();
    if (leaderless < before) {
      changeMillis = nowMillis;
    }
    if (leaderless == 0 && nowMillis - changeMillis >= QUIET_MILLIS) {
      logWinners();
    } else if (leaderless > 0 && nowMillis - startMillis >= warnAfterMillis) {
      logWinners();
      warn(nowMillis - startMillis);
    }
  }

  private void warn(long elapsedMillis) {
    warnAfterMillis = 2 * elapsedMillis;
    LOG.warn(
        "This broker knows no leader for {} of its Raft groups, {} s after {}. Either it cannot"
            + " reach their leaders, or elections keep failing. A majority of their brokers must be"
            + " running and connected, with working disks; see cluster status",
        leaderless,
        elapsedMillis / 1000,
        String.join(", ", causes));
  }

  /**
   * Removes the replicas that know a leader. One that has only found the leader of its own term has
   * not seen an election.
   */
  private void logWinners() {
    Map<Integer, Integer> wins = new TreeMap<>();
    for (ElectionPolicy replica : List.copyOf(firstTerms.keySet())) {
      int leader = replica.liveLeader();
      if (leader != 0 && requireNonNull(firstTerms.remove(replica)) < replica.term()) {
        wins.merge(leader, 1, Integer::sum);
      }
    }
    if (!wins.isEmpty()) {
      LOG.info(
          "New leaders {} ms after {}: {}",
          changeMillis - startMillis,
          String.join(", ", causes),
          wins.entrySet().stream()
              .map(won -> "broker " + won.getKey() + " has won " + won.getValue())
              .collect(Collectors.joining(", ")));
    }
  }
}
