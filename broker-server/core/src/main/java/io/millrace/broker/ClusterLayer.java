package io.millrace.broker;

import io.millrace.broker.cluster.BrokerRegistrar;
import io.millrace.broker.cluster.ClusterMetadata;
import io.millrace.broker.cluster.ClusterPeers;
import io.millrace.broker.cluster.CoordinatorRuntime;
import io.millrace.broker.cluster.LeaderAnnouncer;
import io.millrace.broker.cluster.LeaderCaller;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.controller.ClusterRpc;
import io.millrace.broker.cluster.controller.LeaderBalancer;
import io.millrace.broker.cluster.controller.LeaderMover;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.common.ThreadScheduler;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.group.GroupService;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.peer.PeerClient;

/** Wires the services on top of the metadata log: registration, leaders and consumer groups. */
final class ClusterLayer {

  final LeaderDirectory leaders;

  final LeaderCaller leaderCaller;
  final ClusterMetadata metadata;
  final LeaderAnnouncer announcer;
  final BrokerRegistrar registrar;
  final LeaderMover mover;
  final LeaderBalancer balancer;
  final CoordinatorRuntime coordinators;
  final GroupService groups;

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
    leaderCaller =
        new LeaderCaller(
            id,
            leaders,
            () -> group.isReady() ? id : group.leader(),
            raft.network.links()::hasRouteTo,
            new PeerClient(raft.network)::callOrRelay,
            scheduler);
    ClusterRpc rpc = new ClusterRpc(raft.network, localMover);
    mover = rpc;
    metadata =
        new ClusterMetadata(
            context.self, group, leaders, peers, rpc, scheduler, Platform.current()::randomUuid);
    announcer =
        new LeaderAnnouncer(
            id,
            leaders,
            peers::all,
            (to, led) ->
                rpc.send(
                    to,
                    led.toBuilder().setMetadataGeneration(peers.metadataGenerationOf(to)).build()),
            scheduler);
    raft.network.addConnectListener(announcer::peerConnected);

    registrar =
        new BrokerRegistrar(
            metadata,
            scheduler,
            context.executors.fatalErrorHandler()::fatal,
            raft::isJoining,
            raft.metadataReplica::registered);
    balancer =
        new LeaderBalancer(group, leaders, peers::leadershipPolicy, group::isFresh, rpc, scheduler);
    var thread = new ThreadScheduler(context.executors, "coordinator");
    coordinators =
        new CoordinatorRuntime(id, group, context.clock::isSynchronized, thread, thread::close);
    var groupMemory = new Quota(Limit.GROUP_MEMORY, context.config);
    groups = new GroupService(coordinators, group, groupMemory, context.clock);
    coordinators.add(groups);
  }

  void start() {
    announcer.start();
    if (balancing) {
      balancer.start();
    }
  }

  /**
   * Registers this broker again if a peer announces that its metadata replica was replaced. The
   * replica cannot learn that from its own log, because the leader stops replicating to a removed
   * member.
   */
  void onAnnouncedMetadataGeneration(int generation) {
    if (raft.metadataReplica.isReplacedBy(generation)) {
      registrar.registerAgain();
    }
  }
}
