package io.millrace.broker;

import io.millrace.broker.cluster.controller.LeaderBalancePlanner;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.common.Status;
import io.millrace.broker.replica.Replica;
import io.millrace.protocol.message.Gauge;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;

/** Lets a test in another package inspect and steer a broker. */
public final class BrokerInternals {
  private BrokerInternals() {}

  /** Returns the broker as a module sees it. */
  public static BrokerServices servicesOf(Broker broker) {
    return new BrokerServices(broker);
  }

  /** Returns the recent events, newest first. */
  public static List<EventLog.Event> events(Broker broker) {
    return broker.context.events.recent();
  }

  public static List<Gauge> gauges(Broker broker) {
    return broker.api.status.gauges();
  }

  /** Returns the metadata leader that the broker follows, or 0 if it follows none. */
  public static int metadataLeader(Broker broker) {
    return broker.raft.metadataGroup.leader();
  }

  /** Returns whether the broker has authenticated connections to the peer. */
  public static boolean knowsPeer(Broker broker, int peer) {
    return broker.raft.network.isConnected(peer);
  }

  /** Transfers a partition's leadership. The future completes when the transfer has started. */
  public static CompletableFuture<Status> moveLeader(
      Broker from, UUID topicId, int partition, int to) {
    var key = new RaftGroupId(topicId, partition);
    return from.partitions.transfers.move(
        new LeaderBalancePlanner.Move(key, from.identity().id(), to));
  }

  /** Transfers metadata leadership, and returns whether the transfer has started. */
  public static boolean moveMetadataLeader(Broker from, int to) {
    Replica replica = from.raft.replicas.running(RaftGroupId.METADATA_NAME);
    return replica != null && from.raft.metadataGroup.isReady() && replica.transferLeadership(to);
  }
}
