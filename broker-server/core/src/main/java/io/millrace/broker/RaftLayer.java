package io.millrace.broker;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.ClusterPeers;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Status;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.io.RateThrottler;
import io.millrace.broker.jraft.JRaftNode;
import io.millrace.broker.jraft.QuiescentFollowers;
import io.millrace.broker.jraft.RaftTransport;
import io.millrace.broker.peer.BrokerAddresses;
import io.millrace.broker.peer.FailureDetector;
import io.millrace.broker.peer.KnownPeers;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.raft.RaftSettings;
import io.millrace.broker.raft.flow.CatchUpRate;
import io.millrace.broker.raft.flow.SendBudgets;
import io.millrace.broker.raft.storage.HardStateLostException;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.replica.RaftContext;
import io.millrace.broker.replica.lifecycle.FirstStart;
import io.millrace.broker.replica.lifecycle.MetadataReplica;
import io.millrace.broker.replica.lifecycle.ReplicaManager;
import io.millrace.broker.time.ClusterClock;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.NameResolver;
import io.millrace.protocol.message.PeerHelloRequest;
import io.netty.channel.EventLoopGroup;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Wires replication: connections to peers, Raft hard state, replicas and the metadata log. */
final class RaftLayer {

  private static final Logger LOG = LoggerFactory.getLogger(RaftLayer.class);

  /** A peer that cannot connect to this broker sends no pings, so the wait for one is limited. */
  private static final long CLOCK_WAIT_MILLIS = 10_000;

  final HardStateStore hardState;
  final KnownPeers knownPeers;
  final EventLoopGroup peerLoops;
  final PeerNetwork network;
  final RaftTransport transport;
  final ReplicaManager replicas;
  final MetadataRaftGroup metadataGroup = new MetadataRaftGroup();
  final MetadataReplica metadataReplica;
  final FirstStart firstStart;
  final ClusterPeers peers;

  private final BrokerContext context;
  private final long startMillis;
  private final AtomicBoolean warnedOfList = new AtomicBoolean();
  private final AtomicBoolean metOtherHistory = new AtomicBoolean();

  RaftLayer(BrokerContext context, Supplier<InetSocketAddress> advertised) throws IOException {
    this.context = context;
    startMillis = context.scheduler.nowMillis();
    BrokerConfig config = context.config;
    DataDirectory directory = context.directory;
    LocalBroker self = context.self;
    knownPeers = KnownPeers.open(context.disk, directory);
    try {
      hardState = HardStateStore.open(context.disk, directory.raft(), context.executors);
    } catch (HardStateLostException e) {
      throw directory.reformatRequired(requireNonNull(e.getMessage()));
    }
    var configured = config.get(BrokerConfig.CLUSTER_BROKERS);
    BrokerAddresses addresses = new BrokerAddresses(configured);
    peerLoops =
        context.executors.newEventLoops("peers", config.get(BrokerConfig.NETWORK_PEER_THREADS));
    network =
        new PeerNetwork(
            new PeerNetwork.LocalIdentity(
                self.clusterId(),
                self.id(),
                self.incarnation().toString(),
                advertised,
                this::isJoining,
                knownPeers::registrationIndex),
            addresses,
            new NameResolver(
                task -> context.executors.newThread("resolve", task), InetAddress::getAllByName),
            knownPeers,
            context.credentials,
            peerLoops,
            context.timer,
            context.faults,
            context.clock,
            config.maxPeerFrameBytes(),
            config.get(BrokerConfig.FAILURE_DETECTION_MILLIS));
    transport = new RaftTransport(network);
    RaftSettings settings = RaftSettings.from(config);
    replicas =
        new ReplicaManager(
            new RaftContext(
                context.executors,
                context.scheduler,
                context.disk,
                hardState,
                network,
                JRaftNode.factory(transport, startQuiescentFollowers(settings.heartbeatMillis())),
                settings,
                context.diskSpace,
                context.diskLane,
                new SendBudgets(
                    Platform.current().maxHeapBytes(), context.scheduler, context.meters),
                new CatchUpRate(
                    RateThrottler.ofSystem(config.get(BrokerConfig.CATCHUP_BYTES_PER_SECOND)),
                    !config.isSet(BrokerConfig.CATCHUP_BYTES_PER_SECOND),
                    Platform.current()::nanoTime),
                directory.unsyncedBytesMayBeLost()),
            context.meters);
    metadataReplica =
        new MetadataReplica(directory, context.disk, replicas, metadataGroup, context.diskPool);
    firstStart =
        new FirstStart(
            self.id(),
            directory.mayFound() && isJoining(),
            configured.keySet(),
            metadataReplica::found,
            context.diskPool,
            context.executors.fatalErrorHandler()::fatal);
    peers =
        new ClusterPeers(
            directory, configured.keySet(), addresses, knownPeers, network, metadataGroup);
  }

  private QuiescentFollowers startQuiescentFollowers(int intervalMillis) {
    var quiescent =
        new QuiescentFollowers(network.detector()::steadyMillis, context.scheduler::nowMillis);
    network
        .controlLoop()
        .scheduleWithFixedDelay(
            quiescent::check, intervalMillis, intervalMillis, TimeUnit.MILLISECONDS);
    return quiescent;
  }

  void start() throws IOException {
    metadataGroup.addListener(peers::metadataChanged);
    metadataGroup.addListener(this::synchronizeClock);
    metadataGroup.addListener(this::warnIfListedAlone);
    network.watch(
        new FailureDetector.Listener() {
          @Override
          public void down(int brokerId, String reason) {
            replicas.brokerDown(brokerId);
            context.events.add(EventLog.Kind.BROKER, "Broker %s is down: %s", brokerId, reason);
          }

          @Override
          public void up(int brokerId) {
            replicas.brokerUp(brokerId);
            context.events.add(EventLog.Kind.BROKER, "Broker %s is up", brokerId);
          }
        });
    context.directory.bootstrapVoters().forEach(network::addPeer);
    context.config.get(BrokerConfig.CLUSTER_BROKERS).keySet().forEach(network::addPeer);
    metadataReplica.start();
    firstStart.listening(context.scheduler);
  }

  /**
   * Accepts the downtime once the metadata has a leader and the reachable peers have sent their
   * time. A majority is then running, so one wrong wall clock cannot age the cluster's records.
   */
  void synchronizeClock() {
    ClusterClock clock = context.clock;
    if (!clock.isSynchronized()
        && (metadataGroup.isReady() || clock.hasHeard(metadataGroup.leader()))
        && network.peers().stream().noneMatch(this::awaitsTimeFrom)) {
      clock.acceptDowntime();
      network.pingNow();
    }
  }

  /**
   * Before a long downtime is accepted, a peer that is not connected yet gets time to connect. It
   * may have kept running, and know that the downtime is only a wrong clock.
   */
  private boolean awaitsTimeFrom(int peer) {
    long waitedMillis = network.detector().upMillis(peer);
    if (waitedMillis < 0 && context.clockFile.showedLongDowntime()) {
      waitedMillis = context.scheduler.nowMillis() - startMillis;
    }
    return !context.clock.hasHeard(peer) && waitedMillis >= 0 && waitedMillis < CLOCK_WAIT_MILLIS;
  }

  private void warnIfListedAlone() {
    if (context.config.get(BrokerConfig.CLUSTER_BROKERS).size() == 1
        && context.config.get(BrokerConfig.LISTEN).port() != 0
        && metadataGroup.state().brokers().size() > 1
        && !warnedOfList.getAndSet(true)) {
      LOG.warn(
          "The cluster has grown, but cluster.brokers lists only this broker. Add the others, so that it finds them if it loses its disk");
    }
  }

  /**
   * Stops a founder if a peer has it registered with another directory. Only a directory that joins
   * can replace one, so this broker is part of a second cluster under the same id, or is about to
   * be.
   */
  private void requireSameHistory(PeerHelloRequest hello) {
    String registered = hello.getReceiverIncarnation();
    if (context.directory.joins()
        || registered.isEmpty()
        || registered.equals(context.self.incarnation().toString())) {
      return;
    }
    String reason =
        "Broker %d belongs to a cluster that has this cluster's id, but another history"
            .formatted(hello.getBrokerId());
    if (!metOtherHistory.getAndSet(true)) {
      context.diskPool.execute(
          () ->
              context
                  .executors
                  .fatalErrorHandler()
                  .fatal(context.directory.markOtherHistory(reason)));
    }
    throw new RejectedException(ErrorCode.INCARNATION_MISMATCH, "%s", reason);
  }

  /** Stops all traffic with the peers. The replicas must have stopped. */
  void closeConnections() {
    transport.close();
    network.close();
  }

  boolean isJoining() {
    return metadataReplica.isJoining();
  }

  /**
   * Checks the incarnation of an authenticated peer. A broker with a replaced disk may connect in
   * order to register, but its address is not trusted until that is committed.
   */
  void authorizePeer(PeerHelloRequest hello) {
    requireSameHistory(hello);
    knownPeers.learn(hello);
    firstStart.peerConnected(hello.getBrokerId(), !hello.getKnowsNoCluster());
    Status status = knownPeers.checkIncarnation(hello.getBrokerId(), hello.getIncarnation());
    if (status.isOk()) {
      peers.updateAddress(hello.getBrokerId(), hello.getHost(), hello.getPort());
    } else if (!hello.getJoins()) {
      status.throwIfFailed();
    }
  }
}
