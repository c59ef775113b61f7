package io.millrace.broker;

import io.millrace.broker.cluster.BrokerRegistrar;
import io.millrace.broker.cluster.ClusterMetadata;
import io.millrace.broker.cluster.ClusterPeers;
import io.millrace.broker.cluster.LeaderAnnouncer;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.controller.ClusterRpc;
import io.millrace.broker.cluster.controller.LeaderBalancer;
import io.millrace.broker.cluster.controller.LeaderMover;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.common.ThreadScheduler;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.group.GroupRuntime;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import java.util.UUID;

/** Wires the services on top of the metadata log: registration, leaders and consumer groups. */
final class ClusterLayer {

  final LeaderDirectory leaders;

  final ClusterMetadata metadata;
  final LeaderAnnouncer announcer;
  final BrokerRegistrar registrar;
  final LeaderMover mover;
  final LeaderBalancer balancer;
  final GroupRuntime groups;

  private final RaftLayer raft;
  private final boolean balancing;

  ClusterLayer(BrokerContext context, RaftLayer raft, LeaderMover localMover) {
    this.raft = raft;
    balancing = context.config.get(BrokerConfig.LEADER_BALANCING_ENABLED);
    int id = context.self.id();
    Scheduler scheduler = context.scheduler;
    MetadataRaftGroup group = raft.metadataGroup;
    ClusterPeers peers = raft.peers;
    leaders = new LeaderDirectory(id);
    ClusterRpc rpc = new ClusterRpc(raft.network, localMover::move);
    mover = rpc;
    metadata =
        new ClusterMetadata(context.self, group, leaders, peers, rpc, scheduler, UUID::randomUUID);
    announcer =
        new LeaderAnnouncer(
            id,
            leaders,
            peers::all,
            (to, led) ->
                rpc.send(to, led.toBuilder().setMetadataIdx(peers.metadataIdxOf(to)).build()),
            scheduler);
    raft.network.addConnectListener(announcer::peerConnected);
    var voters = context.directory.bootstrapVoters();
    registrar =
        new BrokerRegistrar(
            metadata,
            scheduler,
            context.executors.fatalErrorHandler()::fatal,
            entry -> MetadataCommands.registerBroker(entry, raft.isJoining(), voters),
            raft.metadataReplica::registered);
    balancer = new LeaderBalancer(group, leaders, peers::isStable, group::isFresh, rpc, scheduler);
    var thread = new ThreadScheduler(context.executors, "groups");
    var groupMemory = new Quota(Limit.GROUP_MEMORY, context.config);
    groups =
        new GroupRuntime(
            context.executors.brokerId(),
            group,
            groupMemory,
            raft.network.clock(),
            thread,
            thread::close);
  }

  void start() {
    announcer.start();
    if (balancing) {
      balancer.start();
    }
    groups.start();
  }

  /** A removed metadata replica receives no entries, so it learns of its removal from peers. */
  void onAnnouncedMetadataIdx(int idx) {
    if (raft.metadataReplica.isReplacedBy(idx)) {
      registrar.registerAgain();
    }
  }
}
