package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.core.ForgottenReplicators;
import com.alipay.sofa.jraft.core.State;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.error.RemotingException;
import com.alipay.sofa.jraft.option.RpcOptions;
import com.alipay.sofa.jraft.rpc.InvokeCallback;
import com.alipay.sofa.jraft.rpc.InvokeContext;
import com.alipay.sofa.jraft.rpc.RpcClient;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.ErrorResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.PingRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import com.alipay.sofa.jraft.rpc.RpcUtils;
import com.alipay.sofa.jraft.util.Endpoint;
import com.google.protobuf.Message;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Probe;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.peer.PeerRequestException;
import io.millrace.broker.raft.RaftMember;
import io.millrace.jraft.TickTimer;
import io.millrace.pools.RaftPools;
import io.millrace.protocol.message.ElectionStep.Kind;
import java.util.Collection;
import java.util.concurrent.Executor;
import java.util.function.IntConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Adapts JRaft's RPC client for one Raft group to the broker's shared connections.
 *
 * <p>Thread-safe. {@link #invokeAsync} never blocks, and runs its callback once on a shared pool.
 */
final class PeerRpcClient implements RpcClient {

  /** JRaft derives timeouts from the election timeout, which a fast election makes very short. */
  private static final long MIN_TIMEOUT_MILLIS = 1000;

  @SuppressWarnings("NullAway.Init") // Set by init.
  private ReplicaView view;

  @SuppressWarnings("NullAway.Init") // Set by init.
  private PeerNetwork network;

  @SuppressWarnings("NullAway.Init") // Set by init.
  private FollowerFlows flows;

  @SuppressWarnings("NullAway.Init") // Set by registerConnectEventListener.
  private ReplicatorGroup replicators;

  private @Nullable IntConsumer reconnector;

  @Override
  public boolean init(RpcOptions options) {
    view = ((RaftNodeOptions) options).view;
    network = view.node.context.network();
    flows = new FollowerFlows(view);
    view.node.replicators = replicators;
    // The work takes the node lock, so it must not run on the event loop.
    reconnector = brokerId -> RpcUtils.runInThread(() -> restartReplicators(brokerId));
    network.addConnectListener(reconnector);
    return true;
  }

  /** Resumes replication as soon as a peer reconnects, instead of waiting for JRaft's timer. */
  private void restartReplicators(int brokerId) {
    // A peer can connect before the node has initialized its replicators.
    if (view.node.impl.getNodeState() != State.STATE_UNINITIALIZED) {
      restartReplicators(brokerId, view.parts.members().voters(), false);
      restartReplicators(brokerId, view.parts.members().learners(), true);
    }
  }

  private void restartReplicators(int brokerId, Collection<RaftMember> members, boolean learners) {
    for (RaftMember member : members) {
      if (member.broker() == brokerId) {
        ForgottenReplicators.start(replicators, PeerIds.of(member), learners);
      }
    }
  }

  @Override
  public void shutdown() {
    if (reconnector != null) {
      network.removeConnectListener(reconnector);
    }
  }

  @Override
  public boolean checkConnection(Endpoint endpoint) {
    return network.isConnected(PeerIds.brokerOf(endpoint));
  }

  /**
   * Returns true for {@code createIfAbsent} even when disconnected, and lets the request fail
   * instead. Otherwise JRaft would start a thread per Raft group to report the failure.
   */
  @Override
  public boolean checkConnection(Endpoint endpoint, boolean createIfAbsent) {
    return createIfAbsent || checkConnection(endpoint);
  }

  @Override
  public void closeConnection(Endpoint endpoint) {
    // Connections are shared by all Raft groups.
  }

  @Override
  public void registerConnectEventListener(ReplicatorGroup group) {
    replicators = group; // Called before init.
  }

  /** JRaft's only synchronous call is a ping under the node lock, so it is served locally. */
  @Override
  public Object invokeSync(Endpoint endpoint, Object request, InvokeContext ctx, long timeoutMs)
      throws RemotingException {
    if (!(request instanceof PingRequest)) {
      throw new RemotingException("unsupported synchronous request " + request.getClass());
    }
    return ErrorResponse.newBuilder().setErrorCode(checkConnection(endpoint) ? 0 : -1).build();
  }

  @Override
  public void invokeAsync(
      Endpoint endpoint,
      Object request,
      InvokeContext ctx,
      InvokeCallback callback,
      long timeoutMs) {
    int brokerId = PeerIds.brokerOf(endpoint);
    Lane lane = laneOf(request);
    Executor pool = poolOf(brokerId, lane);
    InvokeCallback called = new OnSharedPool(callback, pool);
    try {
      called = new OnSharedPool(observed(brokerId, lane, request, callback), pool);
      send(brokerId, lane, request, called, timeoutMs);
    } catch (RuntimeException e) {
      // JRaft never resumes replication to a follower if this method throws.
      fail(called, new RemotingException(e.getMessage(), e));
    }
  }

  /** A heartbeat that no timer has sent has a caller waiting for it. */
  private static Lane laneOf(Object request) {
    Lane lane = Lane.of(request);
    return lane == Lane.HEARTBEATS && !TickTimer.isInTask() ? Lane.CONFIRMATIONS : lane;
  }

  /** Chooses the pool for the response callback, which may block. */
  private static Executor poolOf(int brokerId, Lane lane) {
    return switch (lane) {
      case ELECTIONS -> RaftPools.callbacks();
      case HEARTBEATS, CONFIRMATIONS -> RaftPools.heartbeats();
      case ENTRIES, PROBES -> RaftPools.entriesTo(brokerId);
    };
  }

  private void send(
      int brokerId, Lane lane, Object request, InvokeCallback callback, long timeoutMs)
      throws PeerRequestException {
    if (request instanceof RequestVoteRequest vote) {
      Kind kind = vote.getPreVote() ? Kind.ASKED_PRE_VOTES : Kind.ASKED_VOTES;
      view.parts.elections().add(kind, vote.getTerm(), 0, "");
    }
    if (!network.isConnected(brokerId) || network.detector().isOneWay(brokerId)) {
      throw PeerRequestException.notSent("not connected to broker " + brokerId);
    }
    long leastMillis =
        lane == Lane.ELECTIONS ? view.parts.electionPolicy().backoffMillis() : MIN_TIMEOUT_MILLIS;
    view.node
        .transport
        .sendQueue(brokerId, lane)
        .send(
            (Message) request,
            lane == Lane.ENTRIES && view.log.config().fsync() == FsyncPolicy.ALWAYS,
            callback,
            Math.max(timeoutMs, leastMillis));
  }

  /** Adds the broker's own handling of an outcome to JRaft's. */
  private InvokeCallback observed(
      int brokerId, Lane lane, Object request, InvokeCallback callback) {
    return switch (lane) {
      case ELECTIONS -> observedElection(brokerId, request, callback);
      case ENTRIES -> observedEntries((AppendEntriesRequest) request, callback);
      case PROBES -> observedProbe(request, callback);
      case HEARTBEATS, CONFIRMATIONS ->
          observedHeartbeat(brokerId, (AppendEntriesRequest) request, callback);
    };
  }

  private InvokeCallback observedElection(int brokerId, Object request, InvokeCallback callback) {
    return (response, error) -> {
      callback.complete(response, error);
      if (request instanceof RequestVoteRequest vote && !vote.getPreVote()) {
        view.parts.electionPolicy().voterResponded(brokerId, vote.getTerm());
      }
    };
  }

  private InvokeCallback observedEntries(AppendEntriesRequest request, InvokeCallback callback) {
    Runnable release = flows.sending(request);
    return (response, error) -> {
      release.run(); // First, because JRaft's callback sends the next entries.
      callback.complete(response, error);
      view.listener.followerResponded();
    };
  }

  private InvokeCallback observedProbe(Object request, InvokeCallback callback) {
    String member =
        request instanceof AppendEntriesRequest probe
            ? probe.getPeerId()
            : ((InstallSnapshotRequest) request).getPeerId();
    return (response, error) -> {
      if (flows.probeEnded(member)) {
        callback.complete(response, error);
        view.listener.followerResponded();
      }
    };
  }

  private InvokeCallback observedHeartbeat(
      int brokerId, AppendEntriesRequest heartbeat, InvokeCallback callback) {
    return (response, error) -> {
      if (response != null) {
        view.parts
            .electionPolicy()
            .followerResponded(brokerId, response instanceof AppendEntriesResponse);
      }
      callback.complete(response, error);
      PeerId follower = PeerIds.parse(heartbeat.getPeerId());
      if (response instanceof AppendEntriesResponse answer) {
        ForgottenReplicators.resumeIfStalled(
            replicators, follower, () -> Probe.mark(Mark.STALLED_REPLICATOR));
        view.node.quiescentFollowers.responded(replicators, follower, heartbeat, answer);
      } else {
        ForgottenReplicators.rememberInstallSnapshot(replicators, follower);
      }
    };
  }

  private static void fail(InvokeCallback callback, Throwable error) {
    callback.executor().execute(() -> callback.complete(null, error));
  }

  private record OnSharedPool(InvokeCallback callback, Executor executor)
      implements InvokeCallback {
    @Override
    public void complete(@Nullable Object response, @Nullable Throwable error) {
      callback.complete(response, error);
    }
  }
}
