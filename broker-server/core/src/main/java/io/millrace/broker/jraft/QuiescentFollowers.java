package io.millrace.broker.jraft;

import static io.millrace.broker.raft.election.ElectionPolicy.QUIESCENT_HEARTBEAT_MILLIS;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.core.SuspendedHeartbeats;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesResponse;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.raft.election.ElectionPolicy;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.function.IntToLongFunction;
import java.util.function.LongSupplier;

/**
 * Sends few heartbeats to followers that have every entry and know that it is committed. The pings
 * between brokers replace the others, as for CockroachDB's quiescent ranges.
 *
 * <p>A follower gets a heartbeat every {@link ElectionPolicy#QUIESCENT_HEARTBEAT_MILLIS}, and
 * otherwise at the next check after:
 *
 * <ul>
 *   <li>a new entry, because only a later message tells it that the entry is committed;
 *   <li>a request for a pre-vote, which shows that a replica has restarted or lost its leader;
 *   <li>its broker was down, or this one was paused, because that shortens its election timeout.
 * </ul>
 *
 * <p>Reads confirm their leader with heartbeats of their own, which are always sent. Thread-safe.
 */
public final class QuiescentFollowers {

  private record Follower(String group, SuspendedHeartbeats heartbeats) {}

  private final IntToLongFunction steadyMillis;
  private final LongSupplier nowMillis;

  @GuardedBy("this")
  private final Map<Integer, List<Follower>> byBroker = new HashMap<>();

  private final Set<String> campaigning = new HashSet<>();

  @GuardedBy("this")
  private long lastCheckMillis;

  /** {@code steadyMillis} tells for how long neither a given broker nor this one has been away. */
  public QuiescentFollowers(IntToLongFunction steadyMillis, LongSupplier nowMillis) {
    this.steadyMillis = steadyMillis;
    this.nowMillis = nowMillis;
    lastCheckMillis = nowMillis.getAsLong();
  }

  /** Suspends further heartbeats if the response shows that they would tell nothing new. */
  void responded(
      ReplicatorGroup replicators,
      PeerId follower,
      AppendEntriesRequest heartbeat,
      AppendEntriesResponse response) {
    int brokerId = PeerIds.brokerOf(follower);
    long lastIndex = heartbeat.getPrevLogIndex();
    if (response.getSuccess() && heartbeat.getCommittedIndex() == lastIndex && isSteady(brokerId)) {
      var heartbeats = SuspendedHeartbeats.suspend(replicators, follower, lastIndex);
      if (heartbeats != null) {
        add(brokerId, new Follower(heartbeat.getGroupId(), heartbeats));
      }
    }
  }

  private synchronized void add(int brokerId, Follower follower) {
    byBroker.computeIfAbsent(brokerId, id -> new ArrayList<>()).add(follower);
  }

  /** Records that another replica of a group has requested a pre-vote. */
  public synchronized void campaigned(String group) {
    campaigning.add(group);
  }

  /**
   * Resumes the heartbeats that are needed, and counts the other followers as in contact. Call it
   * at the normal heartbeat interval.
   */
  public synchronized void check() {
    long now = nowMillis.getAsLong();
    // All are due together, so that they share a frame.
    boolean due =
        Math.floorDiv(now, QUIESCENT_HEARTBEAT_MILLIS)
            != Math.floorDiv(lastCheckMillis, QUIESCENT_HEARTBEAT_MILLIS);
    lastCheckMillis = now;
    byBroker.forEach(
        (brokerId, followers) -> {
          boolean all = due || !isSteady(brokerId);
          followers.removeIf(follower -> resumeIfNeeded(follower, all));
        });
    campaigning.clear();
  }

  private boolean resumeIfNeeded(Follower follower, boolean always) {
    SuspendedHeartbeats heartbeats = follower.heartbeats();
    if (always || !heartbeats.isIdle() || campaigning.contains(follower.group())) {
      heartbeats.resume();
      return true;
    }
    heartbeats.renewContact();
    return false;
  }

  private boolean isSteady(int brokerId) {
    return ElectionPolicy.allowsQuiescence(steadyMillis.applyAsLong(brokerId));
  }
}
