package io.millrace.broker.raft.election;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.jspecify.annotations.Nullable;

/**
 * Decides when one replica campaigns, and when it steps down.
 *
 * <p>Plain Raft has one election timeout. With hundreds of groups on a broker, it is too long after
 * a crash, and too short when the machine stalls:
 *
 * <pre>
 * 0.0 s   followers respond to the heartbeats of 300 groups
 * 0.4 s   the machine stalls
 * 1.8 s   it resumes; 300 leaders have had no response for 1.6 s, and step down
 * </pre>
 *
 * <p>So the timeout depends on whether the leader's <em>broker</em> is up, as in Ra and
 * CockroachDB:
 *
 * <pre>
 *       AWAITING_PREFERRED_LEADER (10 s)  ---&gt;  FAST_ELECTION or NORMAL_ELECTION, on a timeout,
 *            |                                    or if the preferred leader's broker fails
 *            | another replica wins
 *            v            all entries are applied
 *   +---&gt;  FOLLOWING (10 s)  ----------------&gt;  QUIESCENT (14 s)
 *   |        |        |      &lt;----------------  (has the same two exits)
 *   |        |        |         a new entry
 *   |        |        +--------------------------------+
 *   |        | the leader's broker is down             | the timeout expires,
 *   |        v                      after 8 s          v or the leader resigns
 *   |      FAST_ELECTION (60 ms)  -------------&gt;  NORMAL_ELECTION (2 s)  &lt;---+
 *   |        |                    &lt;-------------       |                     |
 *   |        |              a broker fails or returns  |                     | no majority
 *   +--------+--------------------+--------------------+                     | responds
 *    another replica wins         | this replica wins                        |
 *                                 +-----------------&gt;  LEADING (10 s)  ------+
 * </pre>
 *
 * <p>Both kinds of election pass through AWAITING_CANDIDATE if another replica asks for votes
 * first. A replica starts in FAST_ELECTION, or in AWAITING_PREFERRED_LEADER if its partition is
 * new. The state is not stored: {@link #state} derives it. A fast election also ends if the failed
 * broker returns.
 *
 * <p>The same idea lets an election end on slow disks. A vote takes six fsyncs in a row, so with a
 * fixed timeout each campaign would depose the previous one:
 *
 * <pre>
 * candidate                         voter                        each fsync takes 0.4 s
 * 0.0 s   stores its own vote
 * 0.8 s   asks for votes      -&gt;    stores the term, and then its vote
 * 1.2 s   gives up
 * 2.4 s   ignores the vote    &lt;-    grants it, and campaigns for the next term
 * </pre>
 *
 * <p>So a candidate waits for the voters whose brokers are up, and those are AWAITING_CANDIDATE.
 * Both wait for at most the group's {@linkplain #backoffMillis backoff}.
 *
 * <p>The Raft node has a repeating timer. Whenever that fires, the node campaigns if its leader has
 * been silent for {@link #electionTimeoutMillis}. Until then it also rejects the pre-votes of
 * others (Raft dissertation, section 9.6), so one broker's false alarm deposes nobody. The timer
 * fires once per normal timeout, or sooner in a fast election.
 *
 * <p>Threading: the public methods are thread-safe and do not block, so the node may call them
 * under its lock. The others run on the thread of the {@link ElectionDriver}.
 */
public final class ElectionPolicy {

  /** The heartbeat interval for a follower in the state {@link State#QUIESCENT}. */
  public static final int QUIESCENT_HEARTBEAT_MILLIS = 4000;

  /** The upper bound of the random delay that is added to each interval of the timer. */
  public static final int NORMAL_JITTER_MILLIS = 300;

  /** With normal timeouts, a leader without a majority steps down before its followers campaign. */
  public static final int STEP_DOWN_PERCENT = 80;

  /** Applies while the brokers are up, so it expires only if a single replica is stuck. */
  private static final int EXTENDED_TIMEOUT_MILLIS = 10_000;

  /** Long enough for an in-flight heartbeat from a live leader to arrive. */
  private static final int TIMEOUT_AFTER_FAILURE_MILLIS = 60;

  /** Gives an existing leader time to contact a replica or a broker that has just started. */
  private static final int TIMEOUT_AFTER_START_MILLIS = 300;

  /**
   * How soon the first candidate of a new group asks, and asks again if its voters are starting.
   */
  private static final int HEAD_START_TIMEOUT_MILLIS = 5;

  /**
   * Such haste ends after this time, which then also separates the pre-votes, so that each can end.
   */
  private static final int ROUND_MILLIS = 100;

  /** Long enough for the previous rank to complete a pre-vote and a vote. */
  private static final int RANK_DELAY_MILLIS = 200;

  /** Ranks already prevent split votes in a fast election. */
  private static final int FAST_JITTER_MILLIS = 20;

  /**
   * The rank delay doubles after each such interval without a leader. That limits the pre-votes
   * while no majority is there to grant them.
   */
  private static final int BACKOFF_INTERVAL_MILLIS = 1000;

  /** Each doubling restarts the timer, so a delay that kept growing would never expire. */
  private static final int MAX_DOUBLINGS = 3;

  private static final int MAX_FAST_ELECTION_MILLIS = 8000;

  /** Enough for an election in which each fsync takes a second, and waits for another group's. */
  private static final int MIN_BACKOFF_MILLIS = 15_000;

  private static final int MAX_BACKOFF_DOUBLINGS = 2;

  static final int NO_BROKER = 0;

  /** What a replica is waiting for. */
  enum State {
    /**
     * The partition is new, and its preferred leader's broker is up. Brokers create hundreds of
     * replicas at different speeds. If the two fastest elected one of themselves, the balancer
     * would have to move those leaderships again.
     */
    AWAITING_PREFERRED_LEADER,
    /** The replica knows a leader whose broker is up. */
    FOLLOWING,
    /** Like FOLLOWING, but the group is idle, so the leader may be sending few heartbeats. */
    QUIESCENT,
    /** The group probably has no leader. Its replicas campaign at once, in the order of rank. */
    FAST_ELECTION,
    /** Another replica has asked for votes. Its broker is up, and it has not given up. */
    AWAITING_CANDIDATE,
    /** Plain Raft. This also covers a leadership transfer, which blocks writes until it ends. */
    NORMAL_ELECTION,
    LEADING
  }

  /** The replica's Raft node. Only {@link #restartTimer} may block. */
  public interface Node {
    boolean isLeader();

    /** False for a leader and a candidate, and while the node starts, transfers or stops. */
    boolean isFollower();

    boolean isVoter();

    boolean hasStopped();

    long term();

    /** Returns the leader's broker, or 0 if none is known. */
    int leader();

    /** Returns the voters' brokers in ascending order. */
    List<Integer> voters();

    boolean hasEmptyLog();

    boolean hasAppliedAll();

    void restartTimer(int intervalMillis, int jitterMillis);
  }

  /** What this broker knows of the others. */
  public interface Brokers {
    /** Returns how long a broker has been up without a break, or -1 if it is not up. */
    long upMillis(int broker);

    /** Returns whether a broker's disk neither hangs nor is nearly full. */
    boolean hasUsableDisk(int broker);
  }

  /**
   * What never changes for a replica.
   *
   * @param group the name of its Raft group, which is the same on all brokers
   * @param self its broker
   * @param preferredLeader the broker that should win the first election, or 0 for any
   * @param failureDetectionMillis the silence after which a broker counts as down
   */
  public record Config(
      String group,
      int self,
      int preferredLeader,
      int normalTimeoutMillis,
      int failureDetectionMillis) {}

  /** The replicas of a group have the same timeout, so that rank 0 gets their pre-votes. */
  private record FastElection(int failedBroker, long startMillis, int timeoutMillis, int rank) {
    Timer timerAt(long nowMillis) {
      long overdueMillis = Math.max(0, nowMillis - startMillis - timeoutMillis);
      int doublings = (int) Math.min(MAX_DOUBLINGS, overdueMillis / BACKOFF_INTERVAL_MILLIS);
      int leastMillis =
          timeoutMillis < TIMEOUT_AFTER_FAILURE_MILLIS && nowMillis - startMillis >= ROUND_MILLIS
              ? ROUND_MILLIS
              : 0;
      int intervalMillis =
          doublings == 0
              ? Math.max(timeoutMillis, leastMillis) + rank * RANK_DELAY_MILLIS
              : ((1 + rank) * RANK_DELAY_MILLIS) << doublings;
      return new Timer(timeoutMillis, intervalMillis, Math.min(intervalMillis, FAST_JITTER_MILLIS));
    }
  }

  /** The node's timer, and the timeout that applies unless it is extended. */
  private record Timer(int timeoutMillis, int intervalMillis, int jitterMillis) {}

  private record Candidate(int broker, long term) {}

  private final Config config;
  private final Node node;
  private final Brokers brokers;
  private final Timer normalTimer;
  private final Set<Integer> stoppedFollowers = ConcurrentHashMap.newKeySet();
  private volatile long resignedTerm;
  private volatile Timer timer;

  /** The last term that is known to have had a leader, or else the one at the start. */
  private volatile long ledTerm;

  private volatile Candidate candidate = new Candidate(NO_BROKER, 0);

  /** The voters whose requests have had an outcome in this replica's latest campaign. */
  private final Set<Integer> respondedVoters = ConcurrentHashMap.newKeySet();

  /** Is kept after a leader has won, because a late candidate can still depose that leader. */
  private @Nullable FastElection fastElection;

  public ElectionPolicy(Config config, Node node, Brokers brokers) {
    this.config = config;
    this.node = node;
    this.brokers = brokers;
    this.normalTimer =
        new Timer(config.normalTimeoutMillis(), config.normalTimeoutMillis(), NORMAL_JITTER_MILLIS);
    this.timer = normalTimer;
    this.ledTerm = node.term();
  }

  // Decisions

  /** Derives the state from the node and the brokers on each call, so that it is never stale. */
  State state() {
    if (node.isLeader()) {
      return State.LEADING;
    }
    if (node.isFollower() && node.term() == 0 && canPreferredLeaderCampaign()) {
      return State.AWAITING_PREFERRED_LEADER;
    }
    if (node.isFollower() && isUp(node.leader()) && node.term() != resignedTerm) {
      boolean quiescent =
          node.hasAppliedAll() && brokers.upMillis(node.leader()) >= EXTENDED_TIMEOUT_MILLIS;
      return quiescent ? State.QUIESCENT : State.FOLLOWING;
    }
    Candidate latest = candidate;
    if (node.isFollower()
        && isUp(latest.broker)
        && latest.term > Math.max(ledTerm, node.term() - 1)) {
      return State.AWAITING_CANDIDATE;
    }
    return hasFastTimer() ? State.FAST_ELECTION : State.NORMAL_ELECTION;
  }

  /** Returns the silence of its leader after which the replica campaigns and grants pre-votes. */
  public int electionTimeoutMillis() {
    int shortest = timer.timeoutMillis();
    int wanted =
        switch (state()) {
          case FAST_ELECTION, NORMAL_ELECTION -> shortest;
          case AWAITING_PREFERRED_LEADER -> extendedTimeoutFor(config.preferredLeader());
          case AWAITING_CANDIDATE -> backoffFor(candidate.broker);
          case FOLLOWING -> extendedTimeoutFor(node.leader());
          // The last heartbeat may already be old when a stall begins.
          case QUIESCENT -> extendedTimeoutFor(node.leader()) + QUIESCENT_HEARTBEAT_MILLIS;
          case LEADING -> extendedTimeoutForMajority();
        };
    return Math.max(shortest, wanted);
  }

  /** Returns for how long a candidate stays in its term. It is 0 once no vote can still arrive. */
  public int voteTimeoutMillis() {
    return node.voters().stream()
        .filter(voter -> isUp(voter) && !respondedVoters.contains(voter))
        .mapToInt(this::backoffFor)
        .max()
        .orElse(0);
  }

  /**
   * Returns the limit for an election and for each of its requests. It doubles with each term that
   * has passed without a leader.
   */
  public int backoffMillis() {
    long failedTerms = Math.max(0, node.term() - ledTerm - 1);
    return MIN_BACKOFF_MILLIS << Math.min(failedTerms, MAX_BACKOFF_DOUBLINGS);
  }

  /** A broker that has come up during an election has missed its messages. */
  private int backoffFor(int broker) {
    return (int) Math.min(backoffMillis(), brokers.upMillis(broker));
  }

  /** Returns the time without responses from a majority after which a leader steps down. */
  public int stepDownTimeoutMillis() {
    int normal = config.normalTimeoutMillis() * STEP_DOWN_PERCENT / 100;
    return node.isLeader() ? Math.max(normal, extendedTimeoutForMajority()) : normal;
  }

  /**
   * Returns whether a leader may send only few heartbeats to an idle follower. That follower's
   * timeout must have grown well beyond their interval; see {@link #extendedTimeoutFor}.
   *
   * @param steadyMillis how long neither of the two brokers has been down or paused
   */
  public static boolean allowsQuiescence(long steadyMillis) {
    return steadyMillis >= 2 * QUIESCENT_HEARTBEAT_MILLIS;
  }

  /**
   * Returns how long to wait for a replica on a broker, but no longer than that broker has been up.
   * A longer silence began before the broker went down, and the replica may have lost its role.
   */
  private int extendedTimeoutFor(int broker) {
    int limit = Math.max(EXTENDED_TIMEOUT_MILLIS, config.failureDetectionMillis());
    return broker == config.self() ? limit : (int) Math.min(limit, brokers.upMillis(broker));
  }

  private int extendedTimeoutForMajority() {
    int[] ascending =
        node.voters().stream()
            .mapToInt(voter -> stoppedFollowers.contains(voter) ? 0 : extendedTimeoutFor(voter))
            .sorted()
            .toArray();
    return ascending.length == 0 ? 0 : ascending[(ascending.length - 1) / 2];
  }

  private boolean canPreferredLeaderCampaign() {
    return isUp(config.preferredLeader()) && brokers.hasUsableDisk(config.preferredLeader());
  }

  /** Returns whether the id names another broker, which is up. */
  private boolean isUp(int broker) {
    return broker != NO_BROKER && broker != config.self() && brokers.upMillis(broker) >= 0;
  }

  /** Returns whether this is a voter that knows no leader, or only one on the failed broker. */
  boolean needsLeader(int failedBroker) {
    int leader = node.leader();
    return (leader == NO_BROKER || leader == failedBroker) && !node.isLeader() && node.isVoter();
  }

  /** Returns the leader's broker if that is up, and otherwise 0. */
  int liveLeader() {
    int leader = node.leader();
    return leader == config.self() || isUp(leader) ? leader : NO_BROKER;
  }

  long term() {
    return node.term();
  }

  boolean hasStopped() {
    return node.hasStopped();
  }

  /**
   * Returns this replica's place in the order of candidates, from 0. In a new partition, the
   * preferred leader is first. Later the order varies by group, which spreads a failed broker's
   * leaderships over the survivors.
   */
  private int rank(int failedBroker) {
    List<Integer> survivors = new ArrayList<>(node.voters());
    survivors.remove(Integer.valueOf(failedBroker));
    if (survivors.isEmpty()) {
      return 0;
    }
    int first =
        node.hasEmptyLog() && survivors.contains(config.preferredLeader())
            ? survivors.indexOf(config.preferredLeader())
            : Math.floorMod(config.group().hashCode(), survivors.size());
    return Math.floorMod(survivors.indexOf(config.self()) - first, survivors.size());
  }

  // Events

  /**
   * A leader that campaigns for a later term has resigned or restarted, though its broker is up. A
   * candidate that does so has given up.
   */
  public void preVoteRequested(int broker, long nextTerm) {
    // After a failed transfer, its term may be several ahead of this follower's.
    if (broker == node.leader() && nextTerm > node.term()) {
      resignedTerm = node.term();
    }
    if (broker == candidate.broker && nextTerm > candidate.term) {
      candidate = new Candidate(NO_BROKER, 0);
    }
  }

  /** Called before the node handles the request, and never at the same time as for a pre-vote. */
  public void voteRequested(int broker, long term) {
    if (term >= candidate.term) {
      candidate = new Candidate(broker, term);
    }
  }

  public void campaignBegan() {
    respondedVoters.clear();
  }

  /** Called after the node has handled the response to a vote request, or its failure. */
  public void voterResponded(int broker, long term) {
    if (term == node.term()) {
      respondedVoters.add(broker);
    }
  }

  public void leaderElected(long term) {
    ledTerm = term;
  }

  /** Records whether a follower's broker responded to a heartbeat that its replica is running. */
  public void followerResponded(int broker, boolean running) {
    if (running) {
      stoppedFollowers.remove(broker);
    } else {
      stoppedFollowers.add(broker);
    }
  }

  /**
   * Begins a fast election.
   *
   * @param failedBroker the broker that is down, or 0 if this replica or a broker has started
   * @param delayMillis the time that the elections of other groups need first
   */
  void beginFastElection(int failedBroker, int delayMillis, long nowMillis) {
    if (!node.isVoter()) {
      return;
    }
    int rank = rank(failedBroker);
    int timeoutMillis =
        delayMillis
            + (failedBroker == NO_BROKER
                ? TIMEOUT_AFTER_START_MILLIS
                : TIMEOUT_AFTER_FAILURE_MILLIS);
    if (rank == 0 && node.term() == 0) {
      // A new group has no leader to wait for, so its first candidate gets a head start.
      timeoutMillis = delayMillis + HEAD_START_TIMEOUT_MILLIS;
    }
    fastElection = new FastElection(failedBroker, nowMillis, timeoutMillis, rank);
    restartTimer(fastElection.timerAt(nowMillis));
  }

  /** Ends the fast election that the failure of this broker has caused. */
  void brokerReturned(int broker, long nowMillis) {
    if (fastElection != null && fastElection.failedBroker() == broker) {
      fastElection = null;
      tick(nowMillis);
    }
  }

  /** Adjusts the timer as a fast election goes on. Returns false once no more ticks are needed. */
  boolean tick(long nowMillis) {
    if (fastElection != null && nowMillis - fastElection.startMillis() > MAX_FAST_ELECTION_MILLIS) {
      fastElection = null;
    }
    Timer wanted =
        fastElection != null && needsLeader(fastElection.failedBroker())
            ? fastElection.timerAt(nowMillis)
            : normalTimer;
    if (!wanted.equals(timer)) {
      restartTimer(wanted);
    }
    return fastElection != null;
  }

  private void restartTimer(Timer wanted) {
    timer = wanted;
    node.restartTimer(wanted.intervalMillis(), wanted.jitterMillis());
  }

  boolean hasFastTimer() {
    return !timer.equals(normalTimer);
  }

  String group() {
    return config.group();
  }
}
