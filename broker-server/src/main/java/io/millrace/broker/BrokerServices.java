package io.millrace.broker;

import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.datadir.LocalBroker;

/** The parts of a running broker that a {@link Listener} may use. Thread-safe. */
public final class BrokerServices {

  private final BrokerContext context;
  private final RaftLayer raft;
  private final ClusterLayer cluster;
  private final PartitionLayer partitions;
  private final ApiLayer api;

  BrokerServices(
      BrokerContext context,
      RaftLayer raft,
      ClusterLayer cluster,
      PartitionLayer partitions,
      ApiLayer api) {
    this.context = context;
    this.raft = raft;
    this.cluster = cluster;
    this.partitions = partitions;
    this.api = api;
  }

  public BrokerConfig config() {
    return context.config;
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
}
