package io.millrace.broker;

import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.controller.LeaderBalancePlanner;
import io.millrace.broker.cluster.controller.LeaderMover;
import io.millrace.broker.cluster.metadata.BrokerEntry;
import io.millrace.broker.cluster.metadata.MetadataGroup;
import io.millrace.broker.cluster.metadata.MetadataState;
import io.millrace.broker.cluster.metadata.RaftGroupId;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.DataDirectoryException;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.io.Disk;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.peer.FailureDetector;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.broker.raft.JRaftRuntime;
import io.millrace.broker.raft.Replica;
import io.millrace.broker.replica.BrokerStorage;
import io.millrace.broker.security.PeerCredentials;
import io.millrace.broker.security.PeerSecurity;
import io.millrace.protocol.message.Gauge;
import io.millrace.protocol.message.ReplicaStatus;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * One broker: the lives of its {@link BrokerParts parts}, from the start to the stop.
 *
 * <p>Threads: {@link #start}, {@link #close} and {@link #kill} block and belong to the embedder's
 * thread; everything else is safe from any.
 *
 * <p>Durability: {@link #close} hands leaders over, answers what is in flight, writes checkpoints,
 * syncs every log, and leaves the mark of a clean stop. {@link #kill} leaves what a killed process
 * leaves.
 *
 * <p>Errors: a start that fails throws with one line and leaves nothing running and nothing
 * changed. What makes a running broker unfit (its directory is not the one that the cluster knows)
 * is told to the fatal handler, once.
 */
public final class Broker implements AutoCloseable {

  private static final Logger LOG = LoggerFactory.getLogger(Broker.class);

  public static final String VERSION = "0.1.0";

  /** Highest feature level whose log entries this version understands. */
  static final int FEATURE_LEVEL = MetadataState.MAX_FEATURE_LEVEL;

  private static final long HAND_OVER_MILLIS = 5000;
  private static final long DRAIN_MILLIS = 3000;
  private static final long RECOVERY_CHECK_MILLIS = 500;
  private static final long DISK_CHECK_MILLIS = 1000;
  private static final long DISK_CHECK_WHEN_LOW_MILLIS = 100;

  private final BrokerConfig config;
  private final BrokerParts parts;
  private volatile boolean stopped;

  /**
   * Starts a broker and returns when it listens; its replicas start in the background.
   *
   * @param fatal told why this broker must not go on, at most once; the embedder stops it
   */
  public static Broker start(BrokerConfig config, Disk disk, Consumer<String> fatal)
      throws IOException {
    PeerCredentials credentials = PeerSecurity.load(config);
    JRaftRuntime.ensureStarted();
    DataDirectory directory =
        BrokerStorage.open(
            disk,
            config.get(BrokerConfig.DATA_DIR),
            config.get(BrokerConfig.BROKER_ID),
            config.get(BrokerConfig.CLUSTER_ID));
    Broker broker = null;
    try {
      PeerSecurity.requireSecret(
          credentials, config.get(BrokerConfig.BROKER_ID), directory.bootstrapVoters());
      broker = new Broker(config, new BrokerParts(config, credentials, disk, directory, fatal));
      broker.run();
      return broker;
    } catch (IOException | RuntimeException e) {
      if (broker != null) {
        broker.kill();
      } else {
        directory.close();
      }
      throw e;
    }
  }

  private Broker(BrokerConfig config, BrokerParts parts) {
    this.config = config;
    this.parts = parts;
  }

  /**
   * The order: first what answers, then what asks. Others may connect as soon as the server
   * listens; nothing of this broker takes part in the cluster before the metadata replica runs, and
   * nobody is told of this broker before everything that acts on the metadata is there.
   */
  private void run() throws IOException {
    parts.advertised = config.get(BrokerConfig.ADVERTISED).resolve();
    InetSocketAddress bound = parts.server.start(config.get(BrokerConfig.LISTEN).resolve());
    if (config.get(BrokerConfig.ADVERTISED).port() == 0) {
      parts.advertised =
          InetSocketAddress.createUnresolved(
              config.get(BrokerConfig.ADVERTISED).host(), bound.getPort());
    }
    parts.metadataGroup.addListener(parts.others::metadataChanged);
    parts.network.addConnectListener(parts.announcer::peerConnected);
    parts.others.watch(
        new FailureDetector.Listener() {
          @Override
          public void down(int brokerId, String reason) {
            parts.replicas.brokerDown(brokerId);
          }

          @Override
          public void up(int brokerId) {
            parts.replicas.brokerUp(brokerId);
          }
        });
    parts.directory.bootstrapVoters().forEach(parts.network::addPeer);
    config.get(BrokerConfig.CLUSTER_BROKERS).keySet().forEach(parts.network::addPeer);
    parts.metadataReplica.start();
    parts.announcer.start();
    parts.reconcilerThread.start();
    parts.membership.start();
    parts.retention.start();
    parts.transfers.start();
    parts.balancer.start();
    parts.groups.start();
    parts.registrar.register(
        new BrokerEntry(
            parts.identity.id(),
            parts.identity.incarnation(),
            parts.advertised.getHostString(),
            parts.advertised.getPort(),
            VERSION,
            FEATURE_LEVEL));
    parts.scheduler.schedule(RECOVERY_CHECK_MILLIS, this::checkRecovered);
    parts.scheduler.schedule(DISK_CHECK_MILLIS, this::checkDisk);
  }

  private void checkDisk() {
    if (stopped) {
      return;
    }
    try {
      parts.copies.execute(parts.diskSpace::check);
    } catch (RejectedExecutionException e) {
      LOG.debug("no look at the disk, the broker stops", e);
      return;
    }
    boolean near = parts.diskSpace.freeBytes() < 4 * parts.diskSpace.limits().lowBytes();
    parts.scheduler.schedule(
        near ? DISK_CHECK_WHEN_LOW_MILLIS : DISK_CHECK_MILLIS, this::checkDisk);
  }

  private void checkRecovered() {
    if (stopped) {
      return;
    }
    // Before the rest: what no pass has come to yet has no state that could be settled.
    if (parts.registrar.isCaughtUp(parts.reconciler.lastReconciled())
        && parts.replicas.allSettled()
        && parts.reconciler.problems().isEmpty()) {
      try {
        parts.directory.markRecovered();
        return;
      } catch (DataDirectoryException e) {
        LOG.warn("the end of the recovery cannot be noted yet: {}", e.getMessage());
      }
    }
    parts.scheduler.schedule(RECOVERY_CHECK_MILLIS, this::checkRecovered);
  }

  /** A broker listens at this address now: it said so itself, or whoever started it says so. */
  public void updatePeerAddress(int brokerId, String host, int port) {
    parts.others.updateAddress(brokerId, host, port);
  }

  // -------------------------------------------------------------------------------- its parts

  public BrokerConfig config() {
    return config;
  }

  public LocalBroker identity() {
    return parts.identity;
  }

  /** Where clients and other brokers reach this broker. */
  public InetSocketAddress address() {
    return parts.advertised;
  }

  public NetworkFaults faults() {
    return parts.network.faults();
  }

  public MetadataService metadata() {
    return parts.metadata;
  }

  /** State of every replica of this broker. Takes locks of their nodes. */
  public List<ReplicaStatus> replicaStatus() {
    return parts.status.replicas("");
  }

  /** Budgets and counters by name. */
  public List<Gauge> gauges() {
    return parts.status.gauges();
  }

  /** Broker id of the metadata leader that this broker knows, 0 = none. */
  public int metadataLeader() {
    return parts.metadataGroup.leader();
  }

  /** True if both connections to the other broker are up, its identity checked. */
  public boolean knowsPeer(int brokerId) {
    return parts.network.isConnected(brokerId);
  }

  /** True if this broker leads the metadata group, is ready, and hears a majority. */
  public boolean leadsMetadata() {
    return parts.metadataGroup.isFresh();
  }

  /** Hands a partition that this broker leads to another one; completed when that has begun. */
  public CompletableFuture<LeaderMover.Result> moveLeader(UUID topicId, int partition, int to) {
    return parts.transfers.move(
        new LeaderBalancePlanner.Move(
            new RaftGroupId(topicId, partition), parts.identity.id(), to));
  }

  /** Hands the leadership of the metadata group, and so the coordination of groups, to another. */
  public boolean moveMetadataLeader(int to) {
    Replica replica = parts.replicas.running(MetadataGroup.NAME);
    return replica != null && parts.metadataGroup.isReady() && replica.transferLeadership(to);
  }

  // ---------------------------------------------------------------------------------- stopping

  /** Stops cleanly: other brokers lead before this one goes. */
  @Override
  public void close() {
    stop(HAND_OVER_MILLIS);
  }

  /** As {@link #close}, for a cluster that stops as a whole. */
  public void closeWithoutHandOver() {
    stop(0);
  }

  private void stop(long handOverMillis) {
    if (stopped) {
      return;
    }
    LOG.info("broker {} stops", parts.identity.id());
    stopped = true;
    stopBalancing();
    try {
      if (handOverMillis > 0) {
        parts.transfers.transferAll(handOverMillis);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    // Now clients are sent to the new leaders, while those that wait for an answer still get it:
    // what is appended is answered by the replicas, which run until the server is empty.
    parts.partitions.all().forEach(Partition::shutDown);
    parts.groups.close();
    if (!parts.server.drain(DRAIN_MILLIS)) {
      LOG.warn("{} requests were not answered before the stop", parts.server.inFlightRequests());
    }
    stopParts();
    // Last, and only if it is true: the next start trusts every log to its end because of it.
    if (parts.replicas.allSynced()) {
      parts.directory.closeCleanly();
      LOG.info("broker {} has stopped", parts.identity.id());
    } else {
      parts.directory.close();
      LOG.error(
          "broker {} has stopped without a mark of it: a log is not on disk", parts.identity.id());
    }
  }

  /**
   * Stops without handing over and without the mark of a clean stop; for tests and failed starts.
   */
  public void kill() {
    if (stopped) {
      return;
    }
    stopped = true;
    // First: nothing that the closing does may reach the others, as nothing of a killed process.
    parts.network.faults().isolateFromAll();
    stopBalancing();
    parts.groups.close();
    stopParts();
    parts.directory.close();
  }

  /** It moves no leaders about and registers no more: both would undo the handing over. */
  private void stopBalancing() {
    parts.balancer.close();
    parts.registrar.close();
  }

  /**
   * Each part before those that it uses; the directory, which holds the lock, is not among them.
   */
  private void stopParts() {
    // Nobody is called down because this broker does not listen any more.
    parts.others.close();
    // What acts by itself, and would begin anew what is being ended: through the replicas below.
    parts.membership.close();
    parts.reconciler.stop();
    parts.reconcilerThread.close();
    parts.announcer.close();
    parts.retention.close();
    // Checkpoints and last fsyncs, while network, votes and timers are there for their nodes.
    parts.replicas.close();
    // It works on replicas that are closed now, and fetches wait for partitions that are.
    parts.transfers.close();
    parts.fetches.close();
    // Nothing is left that sends, or that an answer would be for.
    parts.network.close();
    parts.server.close();
    parts.peerLoops.shutdownGracefully(0, 2, TimeUnit.SECONDS).awaitUninterruptibly(3000);
    parts.readers.shutdownNow();
    parts.copies.shutdownNow();
    parts.operators.shutdownNow();
    closeStep("peer requests", parts.peerRequests::close);
    // What it waits for ends at its deadline; nothing schedules any more when the two clocks go.
    parts.scheduler.close();
    parts.timer.stop();
    // After every replica, whose votes and sync marks it holds.
    closeStep("votes", parts.votes::close);
  }

  private interface Step {
    void run() throws Exception;
  }

  private static void closeStep(String what, Step step) {
    try {
      step.run();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    } catch (Exception e) {
      LOG.warn("{} not closed cleanly", what, e);
    }
  }
}
