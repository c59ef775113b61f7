package io.millrace.broker.jraft;

import io.millrace.jraft.DynamicTimeouts;

/**
 * Passes a replica to its {@link PeerRpcClient}. JRaft creates that client with a process-wide
 * factory, but one process can host several brokers.
 */
final class RaftNodeOptions extends DynamicTimeouts {

  final ReplicaView view;

  RaftNodeOptions(ReplicaView view) {
    this.view = view;
  }
}
