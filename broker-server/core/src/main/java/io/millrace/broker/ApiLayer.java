package io.millrace.broker;

import io.millrace.broker.admin.AdminApis;
import io.millrace.broker.admin.GroupAdministration;
import io.millrace.broker.admin.GroupExpiry;
import io.millrace.broker.admin.NetworkFaultsHandler;
import io.millrace.broker.admin.ReassignmentApis;
import io.millrace.broker.admin.ReplicaAdmin;
import io.millrace.broker.admin.ReplicaApis;
import io.millrace.broker.admin.StatusReport;
import io.millrace.broker.api.DecompressionQueue;
import io.millrace.broker.api.DeduplicatingErrorLog;
import io.millrace.broker.api.DeleteRecordsHandler;
import io.millrace.broker.api.FetchHandler;
import io.millrace.broker.api.GroupApis;
import io.millrace.broker.api.HandshakeApis;
import io.millrace.broker.api.ListOffsetsHandler;
import io.millrace.broker.api.MetadataApis;
import io.millrace.broker.api.PeerApis;
import io.millrace.broker.api.ProduceHandler;
import io.millrace.broker.api.Routes;
import io.millrace.broker.api.Scope;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.ProducerIds;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.ControlLoop;
import io.millrace.broker.common.Platform;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigException;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.net.NettyServer;
import io.millrace.broker.net.NetworkConfig;
import io.millrace.broker.net.NetworkMetrics;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.broker.peer.PeerClient;
import io.millrace.broker.replica.repair.ReplicaSource;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BarrierProgressRequest;
import io.millrace.protocol.message.ClientListRequest;
import io.millrace.protocol.message.RelayRequest;
import io.netty.buffer.ByteBufAllocator;
import java.util.Map;
import org.slf4j.LoggerFactory;

/** Wires the request handlers and the server that calls them. */
final class ApiLayer {

  final StatusReport status;
  final NettyServer server;
  private final DecompressionQueue decompression;
  final MetadataApis metadataApis;
  final GroupApis groupApis;
  final GroupAdministration groupAdministration;
  final ControlLoop groupExpiry;
  final Routes routes = new Routes();

  private final BrokerContext context;
  private final RaftLayer raft;
  private final ClusterLayer cluster;
  private final PartitionLayer partitions;

  ApiLayer(BrokerContext context, RaftLayer raft, ClusterLayer cluster, PartitionLayer partitions) {
    this.context = context;
    this.raft = raft;
    this.cluster = cluster;
    this.partitions = partitions;
    server =
        new NettyServer(
            NetworkConfig.from(context.config),
            routes,
            new NetworkMetrics(context.meters),
            context.executors,
            raft.network.faults(),
            context.credentials.tls(),
            ByteBufAllocator.DEFAULT);
    server.requireTls(context.tls);
    context.reachedLimits.add(server::reachedLimits);
    status =
        new StatusReport(
            context.directory.path(),
            context.clock,
            raft.metadataGroup,
            raft.replicas,
            partitions.local,
            context.diskSpace,
            raft.network.uplink(),
            raft.network.lag(),
            raft.peers::notUp,
            partitions.raftGroups::progress,
            context.reachedLimits,
            context.notices,
            context::certificates,
            context.meters);
    ByteBudget queued = new ByteBudget(context.config.get(BrokerConfig.APPEND_INFLIGHT_BYTES) / 2);
    decompression = new DecompressionQueue(context.decompressionPool, queued);
    var producerIds = new ProducerIds(context.self.id(), cluster.metadata);
    metadataApis =
        new MetadataApis(
            cluster.metadata,
            cluster.registrar::isCaughtUp,
            producerIds,
            context.diskSpace,
            context.config.get(BrokerConfig.SINGLE_REPLICA_FALLBACK));
    groupApis =
        new GroupApis(
            context.self.id(),
            cluster.groups,
            cluster.metadata,
            cluster.registrar::isCaughtUp,
            cluster.leaders,
            cluster.leaderCaller,
            partitions.local,
            raft.network.clock(),
            context.timer,
            context.readPool);
    groupAdministration =
        new GroupAdministration(cluster.coordinators, groupApis, context.events, Scope.ALL);
    var expiry =
        new GroupExpiry(
            groupAdministration,
            partitions.environment.offsetMemory(),
            context.config.get(BrokerConfig.OFFSET_RETENTION_MILLIS));
    groupExpiry = new ControlLoop(context.executors, "group-expiry", expiry::pass);
    addDataRoutes();
    addClusterRoutes();
    addAdminRoutes();
  }

  private void addDataRoutes() {
    PartitionLookup local = partitions.local;
    routes.add(ApiKind.PRODUCE, new ProduceHandler(local, decompression, context.timer));
    routes.add(ApiKind.FETCH, new FetchHandler(partitions.fetches, local));
    routes.add(ApiKind.LIST_OFFSETS, new ListOffsetsHandler(local, context.readPool));
    routes.add(ApiKind.DELETE_RECORDS, new DeleteRecordsHandler(local, context.timer));
  }

  private void addClusterRoutes() {
    int id = context.self.id();
    MetadataService metadata = cluster.metadata;
    new HandshakeApis(
            context.self,
            context.config.get(BrokerConfig.CLUSTER_INSTANCE),
            context.config.get(BrokerConfig.MAX_FRAME_BYTES),
            Broker.VERSION,
            context.credentials,
            raft::authorizePeer,
            new DeduplicatingErrorLog(LoggerFactory.getLogger(HandshakeApis.class)))
        .register(routes);
    metadataApis.register(routes);
    groupApis.register(routes);
    groupAdministration.register(routes);
    routes.add(
        ApiKind.BARRIER_PROGRESS,
        (request, responder) ->
            responder.respondWhenDone(
                partitions.barriers.read(request.header(BarrierProgressRequest.parser()))));
    new PeerApis(
            id,
            raft.transport,
            raft.network::pinged,
            metadata,
            cluster.leaders,
            cluster::onAnnouncedMetadataGeneration,
            partitions.transfers::move,
            broker -> raft.network.links().relayTo(broker) != 0)
        .register(routes);
    var peers = new PeerClient(raft.network);
    routes.add(
        ApiKind.RELAY,
        (request, responder) ->
            responder.respondWhenDone(
                peers.relay(request.header(RelayRequest.parser()), request.payload())));
  }

  private void addAdminRoutes() {
    new ReassignmentApis(cluster.metadata).register(routes);
    routes.add(
        ApiKind.CLIENT_LIST,
        (request, responder) -> {
          String topic = request.header(ClientListRequest.parser()).getTopic();
          responder.execute(
              context.readPool,
              () -> responder.respond(server.clients().list(topic, request.scope())));
        });
    NetworkFaults faults = raft.network.faults();
    boolean faultsAllowed = context.config.get(BrokerConfig.FAULTS_ALLOWED);
    routes.add(
        ApiKind.NETWORK_FAULTS,
        new NetworkFaultsHandler(
            context.self.id(),
            faultsAllowed,
            faults,
            raft.network::hasPeer,
            partitions.transfers::transferAllInBackground));
    ReplicaSource source = new ReplicaSource(context.disk, raft.replicas::source);
    new ReplicaApis(source, raft.replicas::has, raft.replicas::confirmLeadership, context.diskPool)
        .register(routes);
    var admin =
        new ReplicaAdmin(
            context.self.clusterId(),
            context.self.id(),
            raft.metadataGroup,
            cluster.metadata,
            raft.replicas,
            partitions.raftGroups,
            source,
            context.events,
            context.clock);
    new AdminApis(
            context.self,
            Broker.VERSION,
            Platform.current().nanoTime(),
            status,
            faults,
            admin,
            context.readPool,
            context.adminPool)
        .register(routes);
  }

  /** Throws {@link ConfigException} if other machines could use the broker without a login. */
  static void checkListeners(BrokerConfig config) {
    if (config.get(BrokerConfig.AUTH_ENABLED)
        || config.get(BrokerConfig.AUTH_ALLOW_ANONYMOUS_REMOTE)) {
      return;
    }
    for (Map.Entry<String, HostPort> listener : config.listeners().entrySet()) {
      if (listener.getValue().isExposed()) {
        throw new ConfigException(
            listener.getKey()
                + " = "
                + listener.getValue()
                + " would let other machines read and delete all data. Set auth.enabled=true, bind"
                + " to 127.0.0.1, or accept the risk with auth.allow.anonymous.remote=true");
      }
    }
  }
}
