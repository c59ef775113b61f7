package io.millrace.broker;

import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.admin.GroupAdministration;
import io.millrace.broker.api.GroupApis;
import io.millrace.broker.api.MetadataApis;
import io.millrace.broker.api.Routes;
import io.millrace.broker.cluster.BrokerLiveness;
import io.millrace.broker.cluster.ClusterMetadata;
import io.millrace.broker.cluster.CoordinatorRuntime;
import io.millrace.broker.cluster.LeaderCaller;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.controller.LeaderMover;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.credentials.ServerTls;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.fetch.FetchCoordinator;
import io.millrace.broker.growth.EmptyTopicCheck;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskLane;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.monitor.ClusterEvents;
import io.millrace.broker.monitor.Readiness;
import io.millrace.broker.monitor.Sampler;
import io.millrace.broker.net.NettyServer;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.partition.common.PartitionExtension;
import io.millrace.broker.partition.state.ProducerOwners;
import io.millrace.broker.peer.PeerClient;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.replica.lifecycle.ReplicaManager;
import io.millrace.broker.replica.lifecycle.RetentionManager;
import io.millrace.broker.time.ClusterClock;
import io.millrace.protocol.batch.ControlType;
import io.millrace.protocol.message.PeerPingRequest.Symptom;
import io.millrace.protocol.message.ReachedLimit;
import io.millrace.protocol.message.ReplicaStatus;
import io.netty.util.Timer;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.Executor;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** The parts of a broker that an {@link Extension} may use. Thread-safe. */
public final class BrokerServices {

  private final Broker broker;

  BrokerServices(Broker broker) {
    this.broker = broker;
  }

  /**
   * Returns another module, which the caller's module must have as a Maven dependency.
   *
   * @throws java.util.NoSuchElementException if it is not enabled
   */
  public <E extends Extension> E extension(Class<E> type) {
    return broker.extensions.all().stream()
        .filter(type::isInstance)
        .map(type::cast)
        .findFirst()
        .orElseThrow();
  }

  /** Returns the table of request handlers. Change it only in {@link Extension#install}. */
  public Routes routes() {
    return broker.api.routes;
  }

  /** Gives every replica the state behind a type of entry. Call it in {@link Extension#install}. */
  public void extendPartitions(ControlType type, Function<Partition, PartitionExtension> factory) {
    if (broker.partitions.extensions.putIfAbsent(type, factory) != null) {
      throw new IllegalStateException("another module already owns the entries of type " + type);
    }
  }

  /** Publishes the address that a module has bound for a setting, whose port may be 0. */
  public void listening(ConfigKey<HostPort> setting, InetSocketAddress bound) {
    broker.listenerAddresses.put(setting, bound);
  }

  /** Adds the addresses for Kafka clients to this broker's registration. Call it when starting. */
  public void advertiseToKafkaClients(HostPort address, @Nullable HostPort forwarded) {
    broker.kafkaForwardedAddress = forwarded;
    broker.kafkaAddress = address;
  }

  /** Lets a module report the metadata changes that concern it as {@link #events}. */
  public void onMetadataChange(ClusterEvents.Reporter reporter) {
    broker.monitor.events.addReporter(reporter);
  }

  /** Adds a module's reached limits to the broker's status. The source must be thread-safe. */
  public void reportLimits(Supplier<Stream<ReachedLimit>> reached) {
    broker.context.reachedLimits.add(reached);
  }

  /** Shows a line in {@code cluster status} for as long as the supplier has one. */
  public void reportNotice(Supplier<Optional<String>> notice) {
    broker.context.notices.add(notice);
  }

  /** Returns the restorers of the enabled modules, by module name. */
  public Map<String, Restorer> restorers() {
    Map<String, Restorer> restorers = new TreeMap<>();
    for (Extension module : broker.extensions.all()) {
      module.restorer().ifPresent(restorer -> restorers.put(module.name(), restorer));
    }
    return restorers;
  }

  /** Returns the check that asks a topic's leaders whether it has ever had a record. */
  public EmptyTopicCheck emptyTopicCheck() {
    return new EmptyTopicCheck(broker.partitions.barriers);
  }

  public BrokerConfig config() {
    return broker.context.config;
  }

  /** Returns the registry for metrics. Their names start with {@code millrace.}. */
  public MeterRegistry meters() {
    return broker.context.meters;
  }

  /** Returns the advertised address of the native listener, or null during installation. */
  public @Nullable InetSocketAddress address() {
    return broker.address();
  }

  /** Returns the TLS that clients must use, or null for plaintext. */
  public @Nullable ServerTls tls() {
    return broker.context.tls;
  }

  public Sampler sampler() {
    return broker.monitor.sampler;
  }

  public EventLog events() {
    return broker.context.events;
  }

  public Readiness readiness() {
    return broker.monitor.readiness;
  }

  /**
   * Keeps planned leadership transfers away from this broker while a module's followers lack state
   * that they would need as leaders. Elections are not affected.
   *
   * @param isLoading is called several times a second; it must be thread-safe and must not block
   */
  public void avoidLeadershipWhile(BooleanSupplier isLoading) {
    broker.raft.network.symptoms().reportWhile(Symptom.LOADING, isLoading);
  }

  public LocalBroker identity() {
    return broker.context.self;
  }

  public BrokerExecutors executors() {
    return broker.context.executors;
  }

  public ClusterMetadata metadata() {
    return broker.cluster.metadata;
  }

  public NettyServer server() {
    return broker.api.server;
  }

  /** Returns the threads that validate batches which are too slow for an event loop. */
  public Executor decompressionPool() {
    return broker.context.decompressionPool;
  }

  public MetadataApis metadataApis() {
    return broker.api.metadataApis;
  }

  /** Returns the runtime on which a module can run a coordinator of its own. */
  public CoordinatorRuntime coordinators() {
    return broker.cluster.coordinators;
  }

  public GroupApis groups() {
    return broker.api.groupApis;
  }

  public GroupAdministration groupAdministration() {
    return broker.api.groupAdministration;
  }

  public MetadataRaftGroup metadataGroup() {
    return broker.raft.metadataGroup;
  }

  public ClusterClock clock() {
    return broker.context.clock;
  }

  public PeerNetwork network() {
    return broker.raft.network;
  }

  public PeerClient peerClient() {
    return new PeerClient(broker.raft.network);
  }

  public FetchCoordinator fetches() {
    return broker.partitions.fetches;
  }

  public PartitionLookup partitions() {
    return broker.partitions.local;
  }

  public ReplicaManager replicas() {
    return broker.raft.replicas;
  }

  public RetentionManager retention() {
    return broker.partitions.retention;
  }

  public LeaderDirectory leaders() {
    return broker.cluster.leaders;
  }

  public LeaderCaller leaderCaller() {
    return broker.cluster.leaderCaller;
  }

  /** Returns the service that asks any broker to transfer a leadership. */
  public LeaderMover leaderMover() {
    return broker.cluster.mover;
  }

  /** Returns the status of every local replica. It takes Raft node locks, so use the read pool. */
  public List<ReplicaStatus> replicaStatus() {
    return broker.replicaStatus();
  }

  public BrokerLiveness liveness() {
    return broker.raft.peers;
  }

  /** Returns whether the local metadata has caught up with the leader since startup. */
  public boolean isCaughtUp() {
    return broker.cluster.registrar.isCaughtUp();
  }

  /** Returns a coarse timer for request deadlines. */
  public Timer timer() {
    return broker.context.timer;
  }

  /** Returns the threads that read logs for clients. */
  public Executor readPool() {
    return broker.context.readPool;
  }

  public Path dataDirectory() {
    return broker.context.directory.path();
  }

  public Disk disk() {
    return broker.context.disk;
  }

  /**
   * Reports that replicas may have lost acknowledged entries, and durably marks them for a resync.
   * Call it from {@link Extension#install}.
   *
   * @param replicas tests the name of a replica's directory
   * @param knownEnds offsets that the logs are known to have reached, by the same names
   */
  public void reportLostAcks(Predicate<String> replicas, Map<String, Long> knownEnds, String reason)
      throws IOException {
    broker.raft.hardState.saveIncomplete(
        group ->
            !group.startsWith(RaftGroupId.METADATA_NAME)
                && replicas.test(ReplicaId.directoryName(group)),
        group -> knownEnds.getOrDefault(ReplicaId.directoryName(group), 0L),
        reason);
  }

  /** Returns the quota for the committed offsets on this broker. */
  public Quota offsetMemory() {
    return broker.partitions.environment.offsetMemory();
  }

  /** Sets who pays for the state of producers. Call it while the module is installed. */
  public void chargeProducersTo(ProducerOwners owners) {
    broker.partitions.producerOwners = owners;
  }

  public DiskSpace diskSpace() {
    return broker.context.diskSpace;
  }

  public DiskLane diskLane() {
    return broker.context.diskLane;
  }

  /** Returns the threads for disk work that is not paced, such as that of a request. */
  public Executor diskPool() {
    return broker.context.diskPool;
  }

  /** Returns a precise timer for short, non-blocking tasks. */
  public Scheduler scheduler() {
    return broker.context.scheduler;
  }
}
