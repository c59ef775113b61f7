package io.millrace.broker.raft.transport;

import com.alipay.sofa.jraft.ReplicatorGroup;
import com.alipay.sofa.jraft.conf.Configuration;
import com.alipay.sofa.jraft.option.NodeOptions;
import io.millrace.broker.peer.PeerNetwork;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Node options that carry the broker's own parts to the RPC client of a group: JRaft creates that
 * client through a factory which is one per process, while one process can hold several brokers.
 */
public final class GroupNodeOptions extends NodeOptions {

  private final String groupId;
  private final PeerNetwork network;
  private final Supplier<Configuration> members;
  private final Consumer<ReplicatorGroup> replicators;

  /**
   * @param members that get entries
   * @param replicators is given what JRaft keeps of them, before the node can lead
   */
  public GroupNodeOptions(
      String groupId,
      PeerNetwork network,
      Supplier<Configuration> members,
      Consumer<ReplicatorGroup> replicators) {
    this.groupId = groupId;
    this.network = network;
    this.members = members;
    this.replicators = replicators;
  }

  String groupId() {
    return groupId;
  }

  PeerNetwork network() {
    return network;
  }

  Supplier<Configuration> members() {
    return members;
  }

  Consumer<ReplicatorGroup> replicators() {
    return replicators;
  }
}
