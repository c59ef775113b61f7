package io.millrace.broker;
import java.util.Collection;
import io.millrace.broker.peer.PeerClient;

import io.millrace.broker.admin.ReplicaAdmin;
import io.millrace.broker.admin.StatusReport;
import io.millrace.broker.api.AdminApis;
import io.millrace.broker.api.DeduplicatingErrorLog;
import io.millrace.broker.api.DeleteRecordsHandler;
import io.millrace.broker.api.FetchHandler;
import io.millrace.broker.api.GroupApis;
import io.millrace.broker.api.HandshakeApis;
import io.millrace.broker.api.ListOffsetsHandler;
import io.millrace.broker.api.MetadataApis;
import io.millrace.broker.api.NetworkFaultsHandler;
import io.millrace.broker.api.PeerApis;
import io.millrace.broker.api.ProduceHandler;
import io.millrace.broker.api.ReplicaApis;
import io.millrace.broker.api.RequestLimits;
import io.millrace.broker.api.RequestRejectedException;
import io.millrace.broker.api.Routes;
import io.millrace.broker.cluster.BrokerRegistrar;
import io.millrace.broker.cluster.ClusterMetadata;
import io.millrace.broker.cluster.ClusterPeers;
import io.millrace.broker.cluster.LeaderAnnouncer;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.ProducerIds;
import io.millrace.broker.cluster.Reconciler;
import io.millrace.broker.cluster.controller.ClusterController;
import io.millrace.broker.cluster.controller.ClusterRpc;
import io.millrace.broker.cluster.controller.LeaderBalancer;
import io.millrace.broker.cluster.controller.MembershipDriver;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.MetadataGroup;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.ControlLoop;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.ThreadScheduler;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.RetentionTimes;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.group.GroupRetention;
import io.millrace.broker.group.GroupRuntime;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.net.NettyServer;
import io.millrace.broker.net.NetworkConfig;
import io.millrace.broker.net.NetworkCounters;
import io.millrace.broker.partition.FetchCoordinator;
import io.millrace.broker.partition.PartitionCounters;
import io.millrace.broker.partition.PartitionEnvironment;
import io.millrace.broker.peer.BrokerAddresses;
import io.millrace.broker.peer.KnownPeers;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.raft.RaftContext;
import io.millrace.broker.raft.RaftSettings;
import io.millrace.broker.raft.storage.HardStateLostException;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.raft.transport.RaftTransport;
import io.millrace.broker.replica.LeaderTransfers;
import io.millrace.broker.replica.LocalPartitions;
import io.millrace.broker.replica.LocalRaftGroups;
import io.millrace.broker.replica.MetadataReplica;
import io.millrace.broker.replica.ReplicaDirectories;
import io.millrace.broker.replica.ReplicaManager;
import io.millrace.broker.replica.RetentionManager;
import io.millrace.broker.replica.repair.ReplicaSource;
import io.millrace.broker.security.PeerCredentials;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.PeerHelloRequest;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.nio.NioIoHandler;
import io.netty.util.HashedWheelTimer;
import io.netty.util.concurrent.DefaultThreadFactory;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.UUID;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The parts of one broker and who knows whom: everything is made here, in the order in which one
 * needs the other, and nothing is started. {@link Broker} starts and stops it.
 *
 * <p>Threads: made by the one that starts the broker.
 *
 * <p>Errors: the constructor throws when a file cannot be opened; nothing has been sent then.
 */
final class BrokerParts {

  private static final Logger LOG = LoggerFactory.getLogger(Broker.class);

  /** What waits on the wheel are deadlines; a late end of a long poll costs nobody. */
  private static final int MOST_WHEEL_TICK_MILLIS = 200;

  private static final int WHEEL_SLOTS = 512;
  private static final int READER_THREADS = 4;
  private static final int COPY_THREADS = 2;
  private static final int OPERATOR_THREADS = 8;
  private static final int OPERATOR_IDLE_SECONDS = 10;

  final DataDirectory directory;
  final LocalBroker identity;
  final BrokerExecutors executors;
  final HashedWheelTimer timer;
  final ThreadScheduler scheduler;
  final HardStateStore votes;
  final NettyServer server;
  final EventLoopGroup peerLoops;
  final ExecutorService readers;
  final ExecutorService copies;

  /** For commands that wait for other brokers; without one it has no thread. */
  final ThreadPoolExecutor operators;

  final PeerNetwork network;
  final RaftTransport peerRequests;
  final ReplicaManager replicas;
  final MetadataGroup metadataGroup = new MetadataGroup();
  final ClusterPeers others;
  final ClusterMetadata metadata;
  final LeaderAnnouncer announcer;
  final BrokerRegistrar registrar;
  final LocalPartitions partitions;
  final GroupRuntime groups;

  final LeaderTransfers transfers;
  final Reconciler reconciler;
  final ControlLoop reconcilerThread;
  final LeaderBalancer balancer;
  final FetchCoordinator fetches;
  final DiskSpace diskSpace;
  final StatusReport status;
  final RetentionManager retention;
  final MetadataReplica metadataReplica;
  final ClusterController membership;

  /** Where others reach this broker; null until it listens. */
  volatile InetSocketAddress advertised;

  BrokerParts(
      BrokerConfig config,
      PeerCredentials credentials,
      Disk disk,
      DataDirectory directory,
      Consumer<String> fatal)
      throws IOException {
    this.directory = directory;
    this.identity = directory.identity();
    int id = identity.id();
    executors = new BrokerExecutors(id, new FatalErrorHandler(fatal));
    disk.createDirectory(directory.topics());
    diskSpace =
        new DiskSpace(
            disk,
            directory.path(),
            config.get(BrokerConfig.DISK_LOW_BYTES) == 0
                ? DiskSpace.Limits.forDiskOf(disk.totalBytes(directory.path()))
                : DiskSpace.Limits.withLow(config.get(BrokerConfig.DISK_LOW_BYTES)));
    diskSpace.check();
    votes = openVotes(disk, directory);
    KnownPeers knownPeers = KnownPeers.open(disk, directory);
    timer =
        new HashedWheelTimer(
            new DefaultThreadFactory("timer-" + id, true),
            // Answers to heartbeats may wait for a turn: it must be short against a leader's lease.
            Math.min(
                MOST_WHEEL_TICK_MILLIS, RaftSettings.from(config).electionTimeoutMillis() / 10),
            TimeUnit.MILLISECONDS,
            WHEEL_SLOTS);
    scheduler = new ThreadScheduler(executors, "cluster");
    BrokerAddresses addresses = new BrokerAddresses(config.get(BrokerConfig.CLUSTER_BROKERS));

    NetworkFaults faults = new NetworkFaults();
    peerLoops =
        new MultiThreadIoEventLoopGroup(
            config.get(BrokerConfig.NETWORK_PEER_THREADS),
            new DefaultThreadFactory("peers-" + id, true),
            NioIoHandler.newFactory());
    network =
        new PeerNetwork(
            new PeerNetwork.LocalIdentity(
                identity.clusterId(),
                id,
                identity.incarnation().toString(),
                () -> advertised,
                () -> metadataReplica().isJoining(),
                knownPeers::registrationIndex),
            addresses,
            knownPeers,
            credentials,
            peerLoops,
            timer,
            faults,
            config.get(BrokerConfig.MAX_FRAME_BYTES));
    peerRequests = new RaftTransport(network, timer);
    replicas =
        new ReplicaManager(
            new RaftContext(executors,
                disk,
                votes,
                network,
                peerRequests,
                RaftSettings.from(config),
                diskSpace,
                directory.unsyncedBytesMayBeLost()), this::brokersOf);

    others =
        new ClusterPeers(
            directory,
            config.get(BrokerConfig.CLUSTER_BROKERS).keySet(),
            addresses,
            knownPeers,
            network,
            metadataGroup);
    LeaderDirectory leaders = new LeaderDirectory(id);
    ClusterRpc links = new ClusterRpc(network, move -> transfers().move(move));
    metadata =
        new ClusterMetadata(
            identity, metadataGroup, leaders, others, links, scheduler, UUID::randomUUID);

    
    announcer =
        new LeaderAnnouncer(
            id,
            leaders,
            others::all,
            (broker, led) ->
                links.send(
                    broker, led.toBuilder().setMetadataIdx(others.metadataIdxOf(broker)).build()),
            scheduler);
    copies =
        Executors.newFixedThreadPool(COPY_THREADS, new DefaultThreadFactory("copies-" + id, true));
    metadataReplica = new MetadataReplica(directory, disk, replicas, metadataGroup, copies);
    registrar =
        new BrokerRegistrar(
            metadata,
            scheduler,
            fatal,
            entry ->
                MetadataCommands.registerBroker(
                    entry, metadataReplica.isJoining(), directory.bootstrapVoters()),
            metadataReplica::registered);
    PartitionEnvironment environment =
        new PartitionEnvironment(
            network.clock(),
            scheduler,
            diskSpace,
            new ByteBudget(config.get(BrokerConfig.APPEND_INFLIGHT_BYTES)),
            PartitionEnvironment.defaultGroupBudget(),
            new PartitionCounters(),
            new FatalErrorHandler(fatal));
    partitions =
        new LocalPartitions(executors,
            identity.clusterId(),
            new ReplicaDirectories(
                disk, directory.topics(), identity.clusterId(), identity.incarnation()),
            replicas,
            votes,
            environment,
            leaders,
            metadata);
    groups = new GroupRuntime(executors, metadataGroup);

    transfers = new LeaderTransfers(executors, partitions, replicas, others::canLead);
    LocalRaftGroups raftGroups =
        new LocalRaftGroups(id, replicas, partitions, new PeerClient(network), transfers::move, others::canLead);
    membership =
        new ClusterController(
            executors,
            metadataGroup,
            leaders,
            metadata,
            new MembershipDriver(
                id, metadata, raftGroups, registrar::isCaughtUp, scheduler::nowMillis),
            others::isReachable);
    retention =
        new RetentionManager(executors,
            partitions,
            replicas,
            metadata,
            new RetentionTimes(
                config.get(BrokerConfig.RETENTION_CHECK_INTERVAL_MILLIS),
                config.get(BrokerConfig.SEGMENT_DELETE_DELAY_MILLIS)),
            diskSpace::level);
    reconciler =
        new Reconciler(identity, metadata, registrar::isCaughtUp, partitions, scheduler::nowMillis);
    reconcilerThread = new ControlLoop(executors, "reconciler", reconciler::runPass);
    metadataGroup.addListener(reconcilerThread::wake);
    balancer =
        new LeaderBalancer(
            metadataGroup, leaders, others::isStable, metadataGroup::isFresh, links, scheduler);
    readers =
        Executors.newFixedThreadPool(
            READER_THREADS, new DefaultThreadFactory("readers-" + id, true));
    operators =
        new ThreadPoolExecutor(
            OPERATOR_THREADS,
            OPERATOR_THREADS,
            OPERATOR_IDLE_SECONDS,
            TimeUnit.SECONDS,
            new LinkedBlockingQueue<>(),
            new DefaultThreadFactory("operators-" + id, true));
    operators.allowCoreThreadTimeOut(true);
    fetches =
        new FetchCoordinator(
            scheduler,
            readers,
            new ByteBudget(config.get(BrokerConfig.FETCH_RESPONSE_BYTES)),
            FetchCoordinator.DEFAULT_MAX_WAITING,
            environment.counters());
    status =
        new StatusReport(
            metadataGroup,
            replicas,
            peerRequests,
            partitions,
            environment,
            fetches,
            new GroupRetention(metadata, partitions),
            diskSpace,
            others::notUp,
            raftGroups::progress,
            () -> server().gauges());
    ReplicaSource replicaSource = new ReplicaSource(disk, replicas::source);
    
    RequestLimits limits = RequestLimits.DEFAULT;
    Routes routes =
        new Routes()
            .add(ApiKind.PRODUCE, new ProduceHandler(partitions, timer, limits))
            .add(ApiKind.FETCH, new FetchHandler(fetches, partitions))
            .add(ApiKind.LIST_OFFSETS, new ListOffsetsHandler(partitions, readers, limits))
            .add(ApiKind.DELETE_RECORDS, new DeleteRecordsHandler(partitions, timer, limits))
            .add(
                ApiKind.NETWORK_FAULTS,
                new NetworkFaultsHandler(
                    id, config.get(BrokerConfig.FAULTS_ALLOWED), faults, network::hasPeer));
    new HandshakeApis(
            identity,
            config.get(BrokerConfig.MAX_FRAME_BYTES),
            Broker.FEATURE_LEVEL,
            Broker.VERSION,
            credentials,
            hello -> authorizePeer(knownPeers, hello),
            new DeduplicatingErrorLog(LOG))
        .register(routes);
    new MetadataApis(
            metadata, registrar::isCaughtUp, new ProducerIds(id, metadata), diskSpace, limits)
        .register(routes);
    new GroupApis(
            id,
            groups,
            metadata,
            registrar::isCaughtUp,
            leaders,
            partitions,
            new GroupRetention(metadata, partitions),
            timer,
            readers,
            limits)
        .register(routes);
    new PeerApis(
            id,
            peerRequests,
            network::pinged,
            metadata,
            leaders,
            this::metadataIdxSaid,
            transfers::move)
        .register(routes);
    new ReplicaApis(replicaSource, replicas::has, copies).register(routes);
    ReplicaAdmin replicaAdmin =
        new ReplicaAdmin(identity, metadataGroup, metadata, replicas, raftGroups, replicaSource);
    new AdminApis(
            identity,
            Broker.VERSION,
            System.nanoTime(),
            status,
            faults,
            replicaAdmin,
            
            readers,
            operators)
        .register(routes);
    server =
        new NettyServer(
            NetworkConfig.from(config),
            routes,
            new NetworkCounters(),
            executors,
            faults,
            credentials.tls());
  }

  private HardStateStore openVotes(Disk disk, DataDirectory directory) throws IOException {
    try {
      return HardStateStore.open(disk, directory.raft(), executors);
    } catch (HardStateLostException lost) {
      throw directory.reformatRequired(lost.getMessage());
    }
  }

  /** Whose replica was given up gets no entries any more, so others have to say it. */
  private void metadataIdxSaid(int idx) {
    if (metadataReplica.isReplacedBy(idx)) {
      registrar.registerAgain();
    }
  }

  // What is made above and asks for parts that are made later finds them by these.

  private LeaderTransfers transfers() {
    return transfers;
  }

private Collection<Integer> brokersOf(String group) { return others.holdersOf(group, partitions.idOf(group)); }

  private MetadataReplica metadataReplica() {
    return metadataReplica;
  }

  private void authorizePeer(KnownPeers knownPeers, PeerHelloRequest hello) {
    knownPeers.learn(hello);
    String error = knownPeers.checkIncarnation(hello.getBrokerId(), hello.getIncarnation());
    if (error == null) {
      others.updateAddress(hello.getBrokerId(), hello.getHost(), hello.getPort());
    } else if (!hello.getJoins()) {
      throw new RequestRejectedException(ErrorCode.INCARNATION_MISMATCH, error);
    }
  }

  private NettyServer server() {
    return server;
  }
}
