package io.millrace.broker;

import io.micrometer.core.instrument.composite.CompositeMeterRegistry;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.monitor.Readiness;

/** The parts of a running broker that a {@link Listener} may use. Thread-safe. */
public final class BrokerServices {

  private final BrokerContext context;
  private final RaftLayer raft;
  private final ClusterLayer cluster;
  private final PartitionLayer partitions;
  private final ApiLayer api;
  private final MonitorLayer monitor;

  BrokerServices(
      BrokerContext context,
      RaftLayer raft,
      ClusterLayer cluster,
      PartitionLayer partitions,
      ApiLayer api,
      MonitorLayer monitor) {
    this.context = context;
    this.raft = raft;
    this.cluster = cluster;
    this.partitions = partitions;
    this.api = api;
    this.monitor = monitor;
  }

  public BrokerConfig config() {
    return context.config;
  }

  /** Returns the registry for metrics. Their names start with {@code millrace.}. */
  public CompositeMeterRegistry meters() {
    return context.meters;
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
}
