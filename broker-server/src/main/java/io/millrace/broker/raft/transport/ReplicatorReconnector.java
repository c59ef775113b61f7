package io.millrace.broker.raft.transport;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.core.ForgottenReplicators;
import com.alipay.sofa.jraft.entity.PeerId;
import com.alipay.sofa.jraft.rpc.RpcUtils;
import java.util.Collection;
import java.util.function.IntConsumer;
import java.util.function.Supplier;

/**
 * Starts a leader's replicators to a broker as soon as its connections are up again, instead of at
 * the next tick of the step-down timer.
 *
 * <p>Threads: called on an event loop; the work takes the node's lock and so runs in a pool.
 */
final class ReplicatorReconnector implements IntConsumer {

  private final ReplicatorGroup replicators;
  private final Supplier<Configuration> members;

  ReplicatorReconnector(ReplicatorGroup replicators, Supplier<Configuration> members) {
    this.replicators = replicators;
    this.members = members;
  }

  @Override
  public void accept(int brokerId) {
    RpcUtils.runInThread(
        () -> {
          Configuration now = members.get();
          startThoseOn(brokerId, now.getPeers(), false);
          startThoseOn(brokerId, now.getLearners(), true);
        });
  }

  private void startThoseOn(int brokerId, Collection<PeerId> some, boolean learners) {
    for (PeerId peer : some) {
      if (PeerIds.brokerOf(peer) == brokerId) {
        ForgottenReplicators.start(replicators, peer, learners);
      }
    }
  }
}
