package io.millrace.broker.raft;

import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.millrace.jraft.RaftPools;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.function.BooleanSupplier;

/** Keeps a {@link CatchUpThrottle} for each follower of one replica. Thread-safe. */
final class FollowerThrottles {

  private final RaftContext context;
  private final ReplicaMembers members;
  private final BooleanSupplier transferring;
  private final Map<Integer, CatchUpThrottle> byBroker = new ConcurrentHashMap<>();

  FollowerThrottles(RaftContext context, ReplicaMembers members, BooleanSupplier transferring) {
    this.context = context;
    this.members = members;
    this.transferring = transferring;
  }

  /**
   * Returns the executor for the response to a request that is about to be sent.
   *
   * @param lastIndex the end of the leader's log
   */
  Executor responseExecutor(int follower, AppendEntriesRequest request, long lastIndex) {
    return byBroker
        .computeIfAbsent(
            follower,
            id ->
                new CatchUpThrottle(
                    context.catchUpRate(), context.scheduler(), RaftPools.catchUp()))
        .responseExecutor(request, () -> isAwaited(follower, lastIndex) || isDown(follower));
  }

  /** Returns whether writes may be waiting for this follower to catch up. */
  private boolean isAwaited(int follower, long lastIndex) {
    return transferring.getAsBoolean() || members.isNeededForQuorum(follower, lastIndex);
  }

  /**
   * Returns whether requests to a follower fail without being sent. If they counted towards the
   * catch-up limit, the follower would have to wait for those bytes when it returns.
   */
  private boolean isDown(int follower) {
    return context.network().detector().isDown(follower);
  }
}
