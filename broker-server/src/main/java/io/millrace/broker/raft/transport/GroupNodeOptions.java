package io.millrace.broker.raft.transport;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.option.NodeOptions;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.millrace.broker.peer.PeerNetwork;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Passes broker-specific objects to a Raft group's RPC client. JRaft creates that client with a
 * process-wide factory, but one process can host several brokers.
 */
public final class GroupNodeOptions extends NodeOptions {

  /** Decides where and when the response to an AppendEntries request is handled. */
  public interface AppendResponses {
    Executor executorFor(int followerBrokerId, AppendEntriesRequest request);
  }

  final String groupId;
  final PeerNetwork network;
  final RaftTransport transport;
  final Supplier<Configuration> members;
  final Consumer<ReplicatorGroup> replicators;
  final AppendResponses appendResponses;

  /**
   * Creates the options.
   *
   * @param members supplies the current configuration
   * @param replicators receives the node's replicator group before the node can become leader
   */
  public GroupNodeOptions(
      String groupId,
      PeerNetwork network,
      RaftTransport transport,
      Supplier<Configuration> members,
      Consumer<ReplicatorGroup> replicators,
      AppendResponses appendResponses) {
    this.groupId = groupId;
    this.network = network;
    this.transport = transport;
    this.members = members;
    this.replicators = replicators;
    this.appendResponses = appendResponses;
  }
}
