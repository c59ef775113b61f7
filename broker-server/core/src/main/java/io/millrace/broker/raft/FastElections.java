package io.millrace.broker.raft;

import io.millrace.broker.common.Platform;
import io.millrace.broker.raft.transport.PeerIds;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.BiPredicate;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Shortens the election timeout of Raft groups that are believed to have no leader: when the
 * leader's broker fails, when a replica starts, and when a broker returns. Safety is unaffected:
 * candidates still need a pre-vote (Raft dissertation, section 9.6), which followers of a live
 * leader reject.
 *
 * <p>Ranks prevent split votes. All replicas time out together, so that they grant pre-votes, but
 * rank 0 campaigns first. Timeouts also grow with the number of groups, to spread the elections
 * over time.
 *
 * <p>Threading: methods may be called from any thread and do not block. Work that takes node locks
 * runs on the scheduler, which this class owns. The scheduler must discard tasks after shutdown.
 */
public final class FastElections implements AutoCloseable {

  /** Long enough for an in-flight heartbeat from a live leader to arrive. */
  private static final int FIRST_TIMEOUT_MILLIS = 60;

  /** Approximate cost of one election. */
  private static final int MILLIS_PER_GROUP = 2;

  /** Long enough for the previous rank to complete a pre-vote and a vote. */
  private static final int RANK_DELAY_MILLIS = 200;

  /**
   * The rank delay doubles after each such interval without a leader. Otherwise candidates with
   * slow disks would keep deposing each other.
   */
  private static final int BACKOFF_INTERVAL_MILLIS = 1000;

  /**
   * Caps the rank delay. Each doubling restarts the timers, so a longer delay would never expire.
   */
  private static final int MAX_DOUBLINGS = 3;

  /** Gives an existing leader time to contact a replica that has just started. */
  private static final int START_TIMEOUT_MILLIS = 300;

  private static final int NO_BROKER = 0;
  private static final int CHECK_MILLIS = 100;

  /** After this time a group returns to its configured election timeout. */
  private static final int MAX_DURATION_MILLIS = 8000;

  private static final Logger LOG = LoggerFactory.getLogger(FastElections.class);

  /**
   * The fast election state of one replica.
   *
   * @param doublings how often the rank delay has doubled
   * @param settled whether a leader is known. The entry is kept because a late candidate can still
   *     depose that leader.
   */
  private record Election(
      int deadBroker,
      long sinceNanos,
      int timeoutMillis,
      int rank,
      int doublings,
      boolean settled) {

    Election with(int newDoublings, boolean nowSettled) {
      return new Election(deadBroker, sinceNanos, timeoutMillis, rank, newDoublings, nowSettled);
    }

    int firstTryMillis() {
      return doublings == 0
          ? timeoutMillis + rank * RANK_DELAY_MILLIS
          : (1 + rank) * RANK_DELAY_MILLIS << doublings;
    }
  }

  private final Supplier<Collection<Replica>> replicas;
  private final ScheduledExecutorService scheduler;
  private final Map<Replica, Election> elections = new LinkedHashMap<>(); // Guarded by itself.

  public FastElections(Supplier<Collection<Replica>> replicas, ScheduledExecutorService scheduler) {
    this.replicas = replicas;
    this.scheduler = scheduler;
  }

  /** Starts fast elections in the groups that the failed broker led, and in leaderless groups. */
  public void brokerDown(int brokerId) {
    scheduler.execute(() -> expedite(brokerId, FIRST_TIMEOUT_MILLIS));
  }

  /** Starts fast elections in leaderless groups, which may have a quorum again. */
  public void brokerUp(int brokerId) {
    scheduler.execute(
        () -> {
          settle(brokerId);
          expedite(NO_BROKER, START_TIMEOUT_MILLIS);
        });
  }

  /** Lets a newly started voter campaign early if no leader contacts it. */
  public void started(Replica replica) {
    scheduler.execute(
        () ->
            expedite(
                replica.members().isVoter() ? List.of(replica) : List.of(),
                NO_BROKER,
                START_TIMEOUT_MILLIS));
  }

  private void expedite(int deadBroker, int firstTimeoutMillis) {
    List<Replica> affected = new ArrayList<>();
    for (Replica replica : replicas.get()) {
      if (!replica.members().isVoter()) {
        continue;
      }
      if (replica.isLeaderless() || (deadBroker != NO_BROKER && replica.leader() == deadBroker)) {
        affected.add(replica);
      }
    }
    // Use the same order on every broker, so that the replicas of a group time out together.
    affected.sort(Comparator.comparing(Replica::name));
    if (!affected.isEmpty()) {
      LOG.info("Starting fast elections in {} leaderless Raft groups", affected.size());
    }
    expedite(affected, deadBroker, firstTimeoutMillis);
  }

  private void expedite(List<Replica> affected, int deadBroker, int firstTimeoutMillis) {
    long now = Platform.current().nanoTime();
    synchronized (elections) {
      boolean checking = !elections.isEmpty();
      int waiting =
          (int) elections.values().stream().filter(election -> !election.settled()).count();
      int timeout = firstTimeoutMillis + waiting * MILLIS_PER_GROUP;
      for (Replica replica : affected) {
        int rank = rank(replica, deadBroker);
        // A new group has no leader to wait for, so its first candidate gets a head start.
        int ownTimeout =
            rank == 0 && replica.term() == 0
                ? Math.max(CHECK_MILLIS, timeout - RANK_DELAY_MILLIS)
                : timeout;
        Election election = new Election(deadBroker, now, ownTimeout, rank, 0, false);
        replica.beginFastElection(ownTimeout, election.firstTryMillis());
        elections.put(replica, election);
        timeout += MILLIS_PER_GROUP;
      }
      if (!checking && !elections.isEmpty()) {
        scheduler.schedule(this::check, CHECK_MILLIS, TimeUnit.MILLISECONDS);
      }
    }
  }

  private static int rank(Replica replica, int deadBroker) {
    List<Integer> survivors = new ArrayList<>(replica.memberBrokers());
    survivors.remove(Integer.valueOf(deadBroker));
    return rank(replica.spec(), survivors, replica.log().lastIndex() == 0);
  }

  /**
   * In a new partition, the preferred leader has rank 0. If another replica won, the balancer would
   * only move the leadership again. Later, ranks vary by group, to spread a failed broker's
   * leaderships over the survivors.
   */
  static int rank(ReplicaSpec spec, List<Integer> survivors, boolean isNew) {
    if (survivors.isEmpty()) {
      return 0; // The failed broker is the only voter.
    }
    int first =
        isNew && survivors.contains(spec.firstLeader())
            ? survivors.indexOf(spec.firstLeader())
            : Math.floorMod(spec.displayName().hashCode(), survivors.size());
    int own = survivors.indexOf(PeerIds.brokerOf(spec.self()));
    return Math.floorMod(own - first, survivors.size());
  }

  private void check() {
    synchronized (elections) {
      long now = Platform.current().nanoTime();
      endWhere(
          (replica, election) ->
              now - election.sinceNanos() > TimeUnit.MILLISECONDS.toNanos(MAX_DURATION_MILLIS));
      elections.replaceAll((replica, election) -> advance(replica, election, now));
      if (!elections.isEmpty()) {
        scheduler.schedule(this::check, CHECK_MILLIS, TimeUnit.MILLISECONDS);
      }
    }
  }

  private static Election advance(Replica replica, Election election, long now) {
    if (!isSettled(replica, election)) {
      return backOff(replica, election, now);
    }
    if (election.settled()) {
      return election;
    }
    replica.endFastElection();
    return election.with(election.doublings(), true);
  }

  private static Election backOff(Replica replica, Election election, long now) {
    // Measure from this group's own timeout, so that retries stay staggered.
    long sinceTurn =
        TimeUnit.NANOSECONDS.toMillis(now - election.sinceNanos()) - election.timeoutMillis();
    int doublings = (int) Math.min(MAX_DOUBLINGS, Math.max(0, sinceTurn) / BACKOFF_INTERVAL_MILLIS);
    if (doublings == election.doublings() && !election.settled()) {
      return election;
    }
    Election backedOff = election.with(doublings, false);
    replica.beginFastElection(election.timeoutMillis(), backedOff.firstTryMillis());
    return backedOff;
  }

  private static boolean isSettled(Replica replica, Election election) {
    int leader = replica.leader();
    return (leader != NO_BROKER && leader != election.deadBroker()) || replica.isLeader();
  }

  private void settle(int brokerId) {
    synchronized (elections) {
      endWhere((replica, election) -> election.deadBroker() == brokerId);
    }
  }

  private void endWhere(BiPredicate<Replica, Election> condition) {
    elections
        .entrySet()
        .removeIf(
            entry -> {
              boolean ended = condition.test(entry.getKey(), entry.getValue());
              if (ended && !entry.getValue().settled()) {
                entry.getKey().endFastElection();
              }
              return ended;
            });
  }

  @Override
  public void close() {
    scheduler.shutdownNow();
  }
}
