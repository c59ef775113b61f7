package io.millrace.broker.raft;

import io.millrace.broker.peer.FailureDetector;
import io.millrace.broker.peer.PeerDisks;
import io.millrace.broker.raft.transport.QuietFollowers;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/**
 * Decides how long a Raft group keeps its leader without a heartbeat. The idea is that of Ra and
 * CockroachDB: the liveness of brokers decides, not the timers of each group.
 *
 * <p>With plain Raft timers, one late frame of heartbeats deposes hundreds of healthy leaders:
 *
 * <pre>
 * 0.0 s   followers respond to the heartbeats of 300 groups
 * 0.4 s   the machine stalls
 * 1.8 s   it resumes; 300 leaders have had no response for 1.6 s, and step down
 * </pre>
 *
 * <p>So while the {@link FailureDetector} reports the brokers as up, a follower waits for its
 * leader, and a leader for a majority, for {@link #PATIENCE_MILLIS}. That timeout remains only for
 * a replica that is stuck on a live broker. Safety depends on none of these times.
 *
 * <p>Patience covers only silence. It ends when a leader says that it has stepped down, or a broker
 * that its replica has stopped. It also never exceeds the time for which a broker has been up. A
 * silence that is longer began before the broker went down, and its replica may have lost its role
 * since.
 *
 * <p>Threading: thread-safe and non-blocking. JRaft calls it while holding the node lock.
 */
final class LeaderPatience {

  static final int PATIENCE_MILLIS = 10_000;

  private final FailureDetector detector;
  private final int self;
  private final Set<Integer> stoppedFollowers = ConcurrentHashMap.newKeySet();
  private volatile long resignedTerm;

  LeaderPatience(FailureDetector detector, int self) {
    this.detector = detector;
    this.self = self;
  }

  /** Returns how long a leader waits for responses from a majority, or 0 if most are down. */
  int ofLeader(List<Integer> voters) {
    int[] ascending =
        voters.stream()
            .mapToInt(id -> stoppedFollowers.contains(id) ? 0 : withBroker(id))
            .sorted()
            .toArray();
    return ascending.length == 0 ? 0 : ascending[(ascending.length - 1) / 2];
  }

  /** Returns how long a follower waits for its leader, or 0 if it has none or that one is gone. */
  int ofFollower(int leader, long term) {
    return leader == 0 || term == resignedTerm ? 0 : withBroker(leader);
  }

  /** Like {@link #ofFollower}, but the last heartbeat may already be old when a stall begins. */
  int ofQuietFollower(int leader, long term) {
    int millis = ofFollower(leader, term);
    return millis < PATIENCE_MILLIS ? millis : millis + QuietFollowers.QUIET_MILLIS;
  }

  /**
   * Returns how long a replica of a new partition leaves the first election to the preferred
   * leader. Brokers create hundreds of replicas at different speeds. The two fastest would elect
   * one of themselves, and the balancer would then have to move those leaderships.
   */
  int ofNewReplica(int preferredLeader, PeerDisks disks) {
    boolean unable =
        disks.hanging().contains(preferredLeader) || disks.low().contains(preferredLeader);
    return preferredLeader == self || unable ? 0 : withBroker(preferredLeader);
  }

  /** Records whether a follower's broker responded to a heartbeat that its replica is running. */
  void followerResponded(int brokerId, boolean running) {
    if (running) {
      stoppedFollowers.remove(brokerId);
    } else {
      stoppedFollowers.add(brokerId);
    }
  }

  /** Records that the leader of a term has stepped down, although its broker may be up. */
  void leaderResigned(long term) {
    resignedTerm = term;
  }

  private int withBroker(int brokerId) {
    int limit = Math.max(PATIENCE_MILLIS, detector.silenceMillis());
    return brokerId == self
        ? limit
        : (int) Math.max(0, Math.min(limit, detector.upMillis(brokerId)));
  }
}
