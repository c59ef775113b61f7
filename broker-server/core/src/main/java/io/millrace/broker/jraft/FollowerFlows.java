package io.millrace.broker.jraft;

import static java.util.Objects.requireNonNull;

import com.alipay.sofa.jraft.core.State;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.util.ThreadId;
import io.millrace.jraft.NodeHooks;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** Keeps a {@link FollowerFlow} for each follower of one replica. Thread-safe. */
final class FollowerFlows {

  private final JRaftNode node;
  private final FollowerFlow.Leader leader;
  private final Map<String, FollowerFlow> byMember = new ConcurrentHashMap<>();

  FollowerFlows(ReplicaView view) {
    this.node = view.node;
    this.leader =
        new FollowerFlow.Leader(
            view.log::lastIndex,
            () -> node.impl.getNodeState() == State.STATE_TRANSFERRING,
            view.parts.readOnFollowers());
  }

  /**
   * Called before JRaft handles the outcome of a probe or of InstallSnapshot.
   *
   * <p>Installs the {@code GatedReplicator} if it is missing. Each term has new replicators. A new
   * one reads nothing until its first probe has ended.
   *
   * @return false if the member's replicator is being stopped, and must not get the outcome
   */
  boolean probeEnded(String member) {
    PeerId peer = PeerIds.parse(member);
    ThreadId replicator = NodeHooks.replicatorOf(node.impl, node.replicators, peer);
    if (replicator != null) {
      flowOf(peer, replicator).probed();
    }
    return replicator != null;
  }

  private synchronized FollowerFlow flowOf(PeerId peer, ThreadId replicator) {
    FollowerFlow flow = byMember.get(peer.toString());
    if (flow == null || flow.replicatorId != replicator) {
      flow =
          new FollowerFlow(
              replicator,
              leader,
              node.context.sendBudgets().of(PeerIds.brokerOf(peer)),
              new CatchUpThrottle(node.context.catchUpRate()),
              node.context.scheduler()::nowMillis);
      byMember.put(peer.toString(), flow);
    }
    return flow;
  }

  /** Called for each request with entries. Returns an action to run when it has an outcome. */
  Runnable sending(AppendEntriesRequest request) {
    return requireNonNull(byMember.get(request.getPeerId())).sending(request);
  }
}
