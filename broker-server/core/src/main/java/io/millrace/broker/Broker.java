package io.millrace.broker;

import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.controller.LeaderBalancePlanner;
import io.millrace.broker.cluster.message.RegisterBroker;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Status;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.config.ConfigKey;
import io.millrace.broker.config.HostPort;
import io.millrace.broker.credentials.PeerCredentials;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.DataDirectoryException;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.broker.replica.lifecycle.BrokerStorage;
import io.millrace.protocol.message.BrokerStatusRequest;
import io.millrace.protocol.message.ReplicaStatus;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A running broker. This class defines the order in which the layers start and stop.
 *
 * <p>Thread-safe. Starting and stopping block, so they must not run on the broker's own threads.
 */
public final class Broker implements AutoCloseable {

  /** The version in the POM. */
  public static final String VERSION = "0.1.0-SNAPSHOT";

  private static final Logger LOG = LoggerFactory.getLogger(Broker.class);

  private static final long TRANSFER_TIMEOUT_MILLIS = 5000;
  private static final long DRAIN_TIMEOUT_MILLIS = 3000;
  private static final long RECOVERY_CHECK_MILLIS = 500;
  private static final long TLS_CHECK_MILLIS = 1000;
  private static final long CLOCK_CHECK_MILLIS = 500;
  private static final long CLOCK_SYNC_MILLIS = 20;
  private static final long DISK_CHECK_MILLIS = 1000;
  private static final long LOW_DISK_CHECK_MILLIS = 100;

  final BrokerContext context;
  final RaftLayer raft;
  final ClusterLayer cluster;
  final PartitionLayer partitions;
  final ApiLayer api;
  final MonitorLayer monitor;
  final Extensions extensions;
  final Map<ConfigKey<HostPort>, InetSocketAddress> listenerAddresses = new ConcurrentHashMap<>();
  volatile @Nullable HostPort kafkaAddress;
  volatile @Nullable HostPort kafkaForwardedAddress;

  @SuppressWarnings("NullAway.Init") // Set by startLayers.
  private volatile InetSocketAddress advertised;

  private volatile boolean stopped;

  /**
   * Starts a broker and returns once it is listening. Its replicas open in the background.
   *
   * @param onFatalError called at most once, on the failing thread, with the reason for a fatal
   *     error. It may halt the process. If it returns, the broker {@linkplain #kill kills} itself.
   * @throws IOException if the address cannot be bound or a file cannot be opened
   */
  public static Broker start(BrokerConfig config, Disk disk, Consumer<String> onFatalError)
      throws IOException {
    ApiLayer.checkListeners(config);
    int id = config.get(BrokerConfig.BROKER_ID);
    PeerCredentials credentials = PeerCredentials.load(config);
    Extensions extensions = Extensions.load(config);
    Disk wrapped = extensions.wrapDisk(disk, config.get(BrokerConfig.DATA_DIR));
    CompletableFuture<Broker> started = new CompletableFuture<>();
    Consumer<String> stopAction =
        onFatalError.andThen(reason -> started.thenAccept(Broker::killInBackground));
    DataDirectory directory =
        BrokerStorage.open(
            disk, config.get(BrokerConfig.DATA_DIR), id, config.get(BrokerConfig.CLUSTER_ID));
    Broker broker = null;
    try {
      credentials.requireSecret(id, directory.bootstrapVoters());
      var handler = new FatalErrorHandler(stopAction);
      var context =
          new BrokerContext(
              config, credentials, wrapped, directory, handler, extensions.newMeterRegistry());
      broker = new Broker(context, extensions);
      broker.startLayers();
      started.complete(broker);
      return broker;
    } finally {
      if (broker == null) {
        directory.close();
      } else if (!started.isDone()) {
        broker.kill();
      }
    }
  }

  private Broker(BrokerContext context, Extensions extensions) throws IOException {
    this.extensions = extensions;
    this.context = context;
    raft = new RaftLayer(context, this::address);
    cluster = new ClusterLayer(context, raft, this::transferLeadership);
    partitions = new PartitionLayer(context, raft, cluster);
    api = new ApiLayer(context, raft, cluster, partitions);
    monitor = new MonitorLayer(context, raft, cluster, partitions);
  }

  /** Listens first so that peers can connect, and registers last, when everything is running. */
  private void startLayers() throws IOException {
    var services = new BrokerServices(this);
    for (Extension extension : extensions.all()) {
      extension.install(services);
    }
    FatalErrorHandler handler = context.executors.fatalErrorHandler();
    raft.metadataGroup.onUnknownField(field -> extensions.unknownMetadataField(field, handler));
    HostPort configured = context.config.get(BrokerConfig.ADVERTISED);
    advertised = configured.resolve();
    InetSocketAddress bound = api.server.start(context.config.get(BrokerConfig.LISTEN).resolve());
    if (configured.port() == 0) {
      advertised = InetSocketAddress.createUnresolved(configured.host(), bound.getPort());
    }
    HostPort forwarded = context.config.get(BrokerConfig.FORWARDED_LISTEN);
    if (forwarded != null) {
      api.server.startForwarded(forwarded.resolve());
    }
    raft.start();
    cluster.start();
    partitions.start();
    api.groupExpiry.start();
    for (Extension extension : extensions.all()) {
      extension.start(services);
    }
    raft.firstStart.whenDecided(() -> cluster.registrar.register(registration()));
    context.scheduler.schedule(RECOVERY_CHECK_MILLIS, this::checkRecovered);
    context.scheduler.schedule(DISK_CHECK_MILLIS, this::checkDisk);
    checkCertificate();
    synchronizeClock();
    saveClock();
  }

  /** Describes this broker. The bootstrap voters are known only once its first start is decided. */
  private RegisterBroker registration() {
    HostPort forwarded = context.config.get(BrokerConfig.FORWARDED_ADVERTISED);
    return RegisterBroker.newBuilder()
        .setId(context.self.id())
        .setIncarnation(Uuids.toBytes(context.self.incarnation()))
        .setHost(advertised.getHostString())
        .setPort(advertised.getPort())
        .setForwardedAddress(Objects.toString(forwarded, ""))
        .setKafkaAddress(Objects.toString(kafkaAddress, ""))
        .setKafkaForwardedAddress(Objects.toString(kafkaForwardedAddress, ""))
        .setRack(context.config.get(BrokerConfig.BROKER_RACK))
        .setVersion(VERSION)
        .setMaxFeatureLevel(MetadataState.MAX_FEATURE_LEVEL)
        .setMaxPartitions(context.config.get(BrokerConfig.MAX_PARTITIONS))
        .addAllBootstrapVoters(context.directory.bootstrapVoters())
        .build();
  }

  private void synchronizeClock() {
    if (!stopped && !context.clock.isSynchronized()) {
      raft.synchronizeClock();
      context.scheduler.schedule(CLOCK_SYNC_MILLIS, this::synchronizeClock);
    }
  }

  /** Schedules each save after the previous one, so that none pile up behind a slow disk. */
  private void saveClock() {
    if (!stopped) {
      context.diskPool.execute(
          () -> {
            context.clockFile.saveIfDue();
            context.scheduler.schedule(CLOCK_CHECK_MILLIS, this::saveClock);
          });
    }
  }

  private void checkCertificate() {
    if (context.tls != null && !stopped) {
      context.adminPool.execute(context.tls::reload);
      context.scheduler.schedule(TLS_CHECK_MILLIS, this::checkCertificate);
    }
  }

  private void checkDisk() {
    if (stopped) {
      return;
    }
    DiskSpace space = context.diskSpace;
    context.diskPool.execute(space::check);
    boolean low = space.freeBytes() < 4 * space.limits().lowBytes();
    context.scheduler.schedule(low ? LOW_DISK_CHECK_MILLIS : DISK_CHECK_MILLIS, this::checkDisk);
  }

  /** Clears the record of an unclean shutdown once every replica has recovered from it. */
  private void checkRecovered() {
    if (stopped) {
      return;
    }
    // Check the reconciler first, because allSettled() ignores replicas that it has not opened yet.
    if (cluster.registrar.isCaughtUp(partitions.reconciler.lastReconciled())
        && raft.replicas.allSettled()
        && partitions.reconciler.problems().isEmpty()) {
      try {
        context.directory.markRecovered();
        return;
      } catch (DataDirectoryException e) {
        LOG.warn("Failed to record that recovery is complete; will retry: {}", e.getMessage());
      }
    }
    context.scheduler.schedule(RECOVERY_CHECK_MILLIS, this::checkRecovered);
  }

  /** Sets a peer's address. Embedded brokers need this, because they use ephemeral ports. */
  public void updatePeerAddress(int brokerId, String host, int port) {
    raft.peers.updateAddress(brokerId, host, port);
  }

  public LocalBroker identity() {
    return context.self;
  }

  /** Returns the advertised address. */
  public InetSocketAddress address() {
    return advertised;
  }

  /** Returns the bound address of an optional listener, or null if it is disabled. */
  public @Nullable InetSocketAddress address(ConfigKey<HostPort> setting) {
    return listenerAddresses.get(setting);
  }

  /** Returns the address advertised to Kafka clients, or null without a Kafka listener. */
  public @Nullable HostPort kafkaAddress() {
    return kafkaAddress;
  }

  public NetworkFaults faults() {
    return raft.network.faults();
  }

  public MetadataService metadata() {
    return cluster.metadata;
  }

  /** Returns the status of every local replica. Takes Raft node locks. */
  public List<ReplicaStatus> replicaStatus() {
    return api.status.replicas(BrokerStatusRequest.getDefaultInstance());
  }

  /** Returns whether this broker is the metadata leader and a majority appears to be up. */
  public boolean leadsMetadata() {
    return raft.metadataGroup.isFresh();
  }

  /** Returns false after a start, until the broker has learned how long it was down. */
  public boolean knowsClusterTime() {
    return context.clock.isSynchronized();
  }

  private CompletableFuture<Status> transferLeadership(LeaderBalancePlanner.Move move) {
    return partitions.transfers.move(move);
  }

  /**
   * Shuts down gracefully: transfers leadership, completes in-flight requests, fsyncs all logs and
   * records the clean shutdown.
   */
  @Override
  public void close() {
    shutDown(true);
  }

  /** Like {@link #close}, but without leadership transfers. Use it to stop a whole cluster. */
  public void closeWithoutHandOver() {
    shutDown(false);
  }

  private synchronized void shutDown(boolean transferLeadership) {
    if (stopped) {
      return;
    }
    LOG.info("Shutting down broker {}", context.self.id());
    beginStop();
    try {
      if (transferLeadership) {
        partitions.transfers.transferAll(TRANSFER_TIMEOUT_MILLIS);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    // Redirect clients, but keep the replicas running until all responses are sent.
    partitions.local.all().forEach(Partition::shutDown);
    cluster.coordinators.close();
    if (!api.server.drain(DRAIN_TIMEOUT_MILLIS)) {
      LOG.warn("Shutting down with {} requests still in flight", api.server.inFlightRequests());
    }
    context.clockFile.save();
    stopLayers();
    // After a clean shutdown, the next start trusts every log up to its end.
    if (raft.replicas.allSynced()) {
      context.directory.closeCleanly();
      LOG.info("Broker {} has stopped", context.self.id());
    } else {
      context.directory.close();
      LOG.error("Broker {} stopped uncleanly, because a log was not fsynced", context.self.id());
    }
  }

  /** Stops abruptly. To peers and to the next start, this looks like a crash. */
  public synchronized void kill() {
    if (stopped) {
      return;
    }
    faults().isolateFromAll();
    beginStop();
    cluster.coordinators.close();
    stopLayers();
    context.directory.close();
  }

  /** The failing thread cannot call {@link #kill}, which waits for that thread to exit. */
  private void killInBackground() {
    context.executors.newThread("kill", this::kill).start();
  }

  /** Stops the tasks that could bring leadership back to this broker. */
  private void beginStop() {
    stopped = true;
    monitor.readiness.beginShutdown();
    cluster.balancer.close();
    cluster.registrar.close();
  }

  /** Stops each component before the ones that it uses. */
  private void stopLayers() {
    api.groupExpiry.closeNow();
    extensions.all().forEach(Extension::stop);
    raft.peers.close(); // Otherwise closing the connections would report the peers as down.
    partitions.stopBackgroundTasks();
    cluster.announcer.close();
    raft.replicas.close(); // Writes checkpoints and fsyncs the logs.
    partitions.transfers.close();
    partitions.fetches.close();
    extensions.all().forEach(Extension::close);
    raft.closeConnections();
    api.server.close();
    Platform.current()
        .awaitUninterruptibly(
            raft.peerLoops.shutdownGracefully(0, 2, TimeUnit.SECONDS), TimeUnit.SECONDS.toNanos(3));
    context.clockFile.close();
    context.stopThreads();
    try {
      raft.hardState.close();
    } catch (IOException | RuntimeException e) {
      LOG.warn("Failed to close the Raft hard state", e);
    }
  }
}
