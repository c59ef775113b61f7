package io.millrace.broker.jraft;

import static java.util.Objects.requireNonNull;

import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.util.ThreadId;
import io.millrace.broker.replica.RaftContext;
import io.millrace.broker.replica.ReplicaMembers;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;

/** Keeps a {@link FollowerFlow} for each follower of one replica. Thread-safe. */
public final class FollowerFlows implements RaftNodeOptions.FlowControl {

  private final RaftContext context;
  private final ReplicaMembers members;
  private final FollowerFlow.Leader leader;
  private final Map<String, FollowerFlow> byMember = new ConcurrentHashMap<>();

  public FollowerFlows(RaftContext context, ReplicaMembers members, FollowerFlow.Leader leader) {
    this.context = context;
    this.members = members;
    this.leader = leader;
  }

  /**
   * Installs the {@code GatedReplicator} if it is missing. Each term has new replicators. A new one
   * reads nothing until its first probe has ended.
   */
  @Override
  public boolean probeEnded(String member) {
    PeerId peer = PeerIds.parse(member);
    ThreadId replicator = members.replicatorOf(peer);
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
              context.sendBudgets().of(PeerIds.brokerOf(peer)),
              new CatchUpThrottle(context.catchUpRate()),
              context.scheduler()::nowMillis);
      byMember.put(peer.toString(), flow);
    }
    return flow;
  }

  @Override
  public Runnable sending(AppendEntriesRequest request) {
    return requireNonNull(byMember.get(request.getPeerId())).sending(request);
  }
}
