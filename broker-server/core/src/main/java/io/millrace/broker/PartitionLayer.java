package io.millrace.broker;

import io.millrace.broker.admin.LocalRaftGroups;
import io.millrace.broker.cluster.ClusterMetadata;
import io.millrace.broker.cluster.Reconciler;
import io.millrace.broker.cluster.controller.ClusterController;
import io.millrace.broker.cluster.controller.MembershipDriver;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.ControlLoop;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.common.SharedBudget;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.fetch.FetchCoordinator;
import io.millrace.broker.growth.BarrierProgress;
import io.millrace.broker.growth.EmptyTopicCheck;
import io.millrace.broker.growth.GrowthDriver;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.common.NoExtension;
import io.millrace.broker.partition.common.PartitionEnvironment;
import io.millrace.broker.partition.common.PartitionExtension;
import io.millrace.broker.partition.common.PartitionMetrics;
import io.millrace.broker.partition.state.ProducerOwners;
import io.millrace.broker.peer.PeerClient;
import io.millrace.broker.replica.compaction.CompactionManager;
import io.millrace.broker.replica.lifecycle.LeaderTransfers;
import io.millrace.broker.replica.lifecycle.LocalPartitions;
import io.millrace.broker.replica.lifecycle.ReplicaDirectories;
import io.millrace.broker.replica.lifecycle.ReplicaManager;
import io.millrace.broker.replica.lifecycle.RetentionManager;
import io.millrace.protocol.batch.ControlType;
import java.util.EnumMap;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Function;
import java.util.function.IntSupplier;

/** Wires the local partitions and the background tasks that keep them in line with the metadata. */
final class PartitionLayer {

  final PartitionEnvironment environment;
  final LocalPartitions local;
  final FetchCoordinator fetches;
  final LeaderTransfers transfers;
  final LocalRaftGroups raftGroups;
  final Reconciler reconciler;
  final BarrierProgress barriers;
  final RetentionManager retention;

  /** Modules add their factories before the first replica opens. */
  final Map<ControlType, Function<Partition, PartitionExtension>> extensions =
      new ConcurrentHashMap<>();

  private final ControlLoop reconcilerLoop;
  private final ControlLoop growthLoop;
  private final ClusterController controller;

  volatile ProducerOwners producerOwners = ProducerOwners.TOPICS;

  private final boolean balancing;

  PartitionLayer(BrokerContext context, RaftLayer raft, ClusterLayer cluster) {
    BrokerConfig config = context.config;
    BrokerExecutors executors = context.executors;
    Scheduler scheduler = context.scheduler;
    LocalBroker self = context.self;
    ReplicaManager replicas = raft.replicas;
    ClusterMetadata metadata = cluster.metadata;
    IntSupplier leaderCount = cluster.leaders::leaderCount;
    environment =
        new PartitionEnvironment(
            raft.network.clock(),
            scheduler,
            context.diskSpace,
            new ByteBudget(config.get(BrokerConfig.APPEND_INFLIGHT_BYTES)),
            new SharedBudget(config.get(BrokerConfig.APPEND_INFLIGHT_BYTES) / 2, 0),
            new Quota(Limit.OFFSET_MEMORY, Limit.OFFSET_MEMORY.max(config), leaderCount),
            new Quota(Limit.PRODUCER_MEMORY, Limit.PRODUCER_MEMORY.max(config), leaderCount),
            () -> producerOwners,
            new PartitionMetrics(context.meters),
            context.events,
            executors.fatalErrorHandler());
    var directories =
        new ReplicaDirectories(
            context.disk, context.directory.topics(), self.clusterId(), self.incarnation());
    local =
        new LocalPartitions(
            executors,
            self.clusterId(),
            directories,
            replicas,
            raft.hardState,
            environment,
            this::extend,
            cluster.leaders,
            metadata,
            cluster.registrar::isCaughtUp);

    fetches =
        new FetchCoordinator(
            scheduler,
            context.readPool,
            new ByteBudget(config.fetchResponseBytes()),
            FetchCoordinator.DEFAULT_MAX_WAITING,
            environment.metrics());

    balancing = config.get(BrokerConfig.LEADER_BALANCING_ENABLED);
    transfers =
        new LeaderTransfers(
            executors,
            local,
            replicas,
            raft.peers::leadershipPolicy,
            raft.network.uplink()::handedOver);
    raftGroups =
        new LocalRaftGroups(
            self.id(),
            replicas,
            local,
            new PeerClient(raft.network),
            transfers::move,
            broker -> raft.peers.leadershipPolicy().canLead(broker));
    var membership =
        new MembershipDriver(
            self.id(), metadata, raftGroups, cluster.registrar::isCaughtUp, scheduler::nowMillis);
    controller =
        new ClusterController(
            executors,
            raft.metadataGroup,
            cluster.leaders,
            metadata,
            membership,
            raft.peers::isReachable);
    var compaction =
        new CompactionManager(
            executors,
            environment.clock(),
            context.diskSpace,
            context.meters,
            config.get(BrokerConfig.SEGMENT_DELETE_DELAY_MILLIS));
    retention =
        new RetentionManager(
            executors,
            local,
            replicas,
            metadata,
            cluster.registrar::isCaughtUp,
            compaction,
            config,
            context.diskSpace::level);
    raft.metadataGroup.addListener(retention::metadataChanged);
    reconciler =
        new Reconciler(self, metadata, cluster.registrar::isCaughtUp, local, scheduler::nowMillis);
    reconcilerLoop = new ControlLoop(executors, "reconciler", reconciler::runPass);
    raft.metadataGroup.addListener(reconcilerLoop::wake);
    barriers = new BarrierProgress(local, cluster.leaderCaller);
    metadata.setKeyCheck(new EmptyTopicCheck(barriers));
    growthLoop =
        new ControlLoop(executors, "growth", new GrowthDriver(metadata, local, barriers)::pass);
    raft.metadataGroup.addListener(growthLoop::wake);
  }

  private Map<ControlType, PartitionExtension> extend(Partition partition) {
    Map<ControlType, PartitionExtension> created = new EnumMap<>(ControlType.class);
    Extensions.MODULE_BY_ENTRY_TYPE.forEach(
        (type, module) -> {
          var factory = extensions.get(type);
          created.put(
              type, factory == null ? missing(module, partition) : factory.apply(partition));
        });
    return created;
  }

  private PartitionExtension missing(String module, Partition partition) {
    String reason =
        BrokerConfig.describeMissingModule(partition.id() + " has state of a module", module);
    return new NoExtension(() -> environment.fatalErrorHandler().fatal(reason));
  }

  void start() {
    reconcilerLoop.start();
    controller.start();
    growthLoop.start();
    retention.start();
    transfers.start(balancing);
  }

  /** Stops the tasks that would otherwise reopen or modify replicas during shutdown. */
  void stopBackgroundTasks() {
    controller.close();
    growthLoop.closeNow();
    reconciler.stop();
    reconcilerLoop.close();
    retention.close();
  }
}
