package io.millrace.broker;

import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.api.DecompressionQueue;
import io.millrace.broker.api.GroupApis;
import io.millrace.broker.api.MetadataApis;
import io.millrace.broker.auth.Authenticator;
import io.millrace.broker.auth.Authorizer;
import io.millrace.broker.cluster.BrokerLiveness;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.metadata.MetadataGroup;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.monitor.Readiness;
import io.millrace.broker.monitor.Sampler;
import io.millrace.broker.net.NettyServer;
import io.millrace.broker.partition.FetchCoordinator;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.peer.PeerClient;
import io.millrace.broker.credentials.ServerTls;
import io.netty.util.Timer;
import java.net.InetSocketAddress;
import java.util.concurrent.Executor;

/** The parts of a running broker that a {@link Listener} may use. Thread-safe. */
public final class BrokerServices {

  private final BrokerContext context;
  private final RaftLayer raft;
  private final ClusterLayer cluster;
  private final PartitionLayer partitions;
  private final ApiLayer api;
  private final MonitorLayer monitor;
  private final InetSocketAddress address;

  BrokerServices(
      BrokerContext context,
      RaftLayer raft,
      ClusterLayer cluster,
      PartitionLayer partitions,
      ApiLayer api,
      MonitorLayer monitor,
      InetSocketAddress address) {
    this.context = context;
    this.raft = raft;
    this.cluster = cluster;
    this.partitions = partitions;
    this.api = api;
    this.monitor = monitor;
    this.address = address;
  }

  public BrokerConfig config() {
    return context.config;
  }

  /** Returns the registry for metrics. Their names start with {@code millrace.}. */
  public MeterRegistry meters() {
    return context.meters;
  }

  /** Returns the advertised address of the native listener. */
  public InetSocketAddress address() {
    return address;
  }

  /** Returns the TLS that clients must use, or null for plaintext. */
  public ServerTls tls() {
    return context.tls;
  }

  public Sampler sampler() {
    return monitor.sampler;
  }

  public EventLog events() {
    return context.events;
  }

  public Readiness readiness() {
    return monitor.readiness;
  }

  public LocalBroker identity() {
    return context.self;
  }

  public BrokerExecutors executors() {
    return context.executors;
  }

  public MetadataService metadata() {
    return cluster.metadata;
  }

  public Authenticator authenticator() {
    return api.auth.authenticator;
  }

  public Authorizer authorizer() {
    return api.auth.authorizer;
  }

  public NettyServer server() {
    return api.server;
  }

  public DecompressionQueue appends() {
    return api.decompression;
  }

  public MetadataApis metadataApis() {
    return api.metadataApis;
  }

  public GroupApis groups() {
    return api.groupApis;
  }

  public MetadataGroup metadataGroup() {
    return raft.metadataGroup;
  }

  public PeerClient peerClient() {
    return new PeerClient(raft.network);
  }

  public FetchCoordinator fetches() {
    return partitions.fetches;
  }

  public PartitionLookup partitions() {
    return partitions.local;
  }

  public LeaderDirectory leaders() {
    return cluster.leaders;
  }

  public BrokerLiveness liveness() {
    return raft.peers;
  }

  /** Returns whether the local metadata has caught up with the leader since startup. */
  public boolean isCaughtUp() {
    return cluster.registrar.isCaughtUp();
  }

  /** Returns a coarse timer for request deadlines. */
  public Timer timer() {
    return context.timer;
  }

  /** Returns the threads that read logs for clients. */
  public Executor readPool() {
    return context.readPool;
  }
}
