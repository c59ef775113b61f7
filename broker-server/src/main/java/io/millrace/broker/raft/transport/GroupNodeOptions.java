package io.millrace.broker.raft.transport;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.option.NodeOptions;
import io.millrace.broker.peer.PeerNetwork;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Passes broker-specific objects to a Raft group's RPC client. JRaft creates that client with a
 * process-wide factory, but one process can host several brokers.
 */
public final class GroupNodeOptions extends NodeOptions {

  final String groupId;
  final PeerNetwork network;
  final RaftTransport transport;
  final Supplier<Configuration> members;
  final Consumer<ReplicatorGroup> replicators;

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
      Consumer<ReplicatorGroup> replicators) {
    this.groupId = groupId;
    this.network = network;
    this.transport = transport;
    this.members = members;
    this.replicators = replicators;
  }
}
