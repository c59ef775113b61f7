package io.millrace.broker;

import io.micrometer.core.instrument.MeterRegistry;
import io.millrace.broker.cluster.metadata.MetadataLimits;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.common.Meters;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.monitor.CatchUp;
import io.millrace.broker.monitor.ClusterEvents;
import io.millrace.broker.monitor.GroupMetrics;
import io.millrace.broker.monitor.Readiness;
import io.millrace.broker.monitor.ReplicationMetrics;
import io.millrace.broker.monitor.Sampler;
import io.millrace.broker.partition.common.PartitionMetrics;
import io.millrace.broker.replica.repair.Scrubber;
import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import java.util.function.Supplier;

/** Wires the readiness check, the events and the metrics that observe the other layers. */
final class MonitorLayer {

  final Readiness readiness;
  final Sampler sampler;
  final ClusterEvents events;

  private final MeterRegistry meters;

  MonitorLayer(
      BrokerContext context, RaftLayer raft, ClusterLayer cluster, PartitionLayer partitions) {
    meters = context.meters;
    BooleanSupplier replicasOpen =
        () ->
            cluster.registrar.isCaughtUp(partitions.reconciler.lastReconciled())
                && !raft.replicas.isAnyStarting();
    var catchUp =
        new CatchUp(context.self.id(), raft.replicas, cluster.leaders, raft.peers::isReachable);
    readiness =
        new Readiness(
            () -> replicasOpen.getAsBoolean() && context.clock.isSynchronized(),
            () -> catchUp.isComplete(raft.metadataGroup.state()),
            cluster.metadata::hasLeaderContact,
            raft.network::hasRejectedHandshake,
            raft.replicas.disk()::isHung,
            context.diskSpace);
    events =
        new ClusterEvents(
            context.self.id(),
            raft.metadataGroup,
            cluster.registrar::isCaughtUp,
            context.events,
            context.meters);
    raft.metadataGroup.addListener(events);
    cluster.leaders.addListener(events);

    sampler = new Sampler(meters);
    sampler.addSource(new GroupMetrics(sampler, raft.metadataGroup, partitions.local)::sample);
    sampler.addSource(
        new ReplicationMetrics(
                sampler, raft.metadataGroup, raft.replicas, cluster.leaders, raft.peers)
            ::sample);
    trackTopics(raft.metadataGroup, partitions.environment.metrics());
    registerHealth(raft, context.diskSpace);
    registerCertificates(context);
    registerMemory(cluster, partitions);
    context.reachedLimits.add(cluster.groups.memory()::reached);
    context.reachedLimits.add(partitions.environment.offsetMemory()::reached);
    context.reachedLimits.add(partitions.environment.producerMemory()::reached);
    context.reachedLimits.add(
        () ->
            MetadataLimits.reached(raft.metadataGroup.state(), context.self.id(), context.config));
  }

  private void trackTopics(MetadataRaftGroup metadata, PartitionMetrics traffic) {
    Runnable removeDeleted =
        () -> traffic.retainTopics(name -> metadata.state().topic(name) != null);
    metadata.addListener(removeDeleted::run);
    // A request that completes after the deletion registers the counters again.
    sampler.addSource(removeDeleted);
  }

  private void registerHealth(RaftLayer raft, DiskSpace disk) {
    gauge(
        "millrace.ready", "1 if the broker is ready", () -> readiness.problems().isEmpty() ? 1 : 0);
    Meters.gauge(
        meters,
        "millrace.version",
        "Always 1, with the version of the broker",
        () -> 1,
        "version",
        Broker.VERSION);
    gauge("millrace.peers.down", "Unreachable brokers", () -> raft.peers.notUp().size());
    gauge("millrace.replicas.offline", "Local replicas not running", raft.replicas::offlineCount);
    gauge("millrace.disk.free.bytes", "Free space for the data directory", disk::freeBytes);
    gauge("millrace.disk.low.bytes", "Free space required for writes", disk.limits()::lowBytes);
    gauge(
        "millrace.clock.skew.seconds",
        "Distance from the median clock of the cluster",
        () -> raft.network.clock().skewMillis() / 1e3);
    Scrubber scrubber = raft.replicas.scrubber();
    counter("millrace.scrub.bytes", "Bytes scanned", scrubber::checkedBytes);
    counter("millrace.scrub.corrupt.segments", "Corrupt segments found", scrubber::corruptSegments);
    counter("millrace.raft.messages", "Raft requests received", raft.transport::parsedCount);
  }

  private void registerCertificates(BrokerContext context) {
    if (!context.certificates().isEmpty()) {
      LongSupplier firstMillis = () -> context.certificates().get(0).time().toEpochMilli();
      gauge(
          "millrace.certificate.expiry.seconds",
          "Time until the first certificate in use expires",
          () -> (firstMillis.getAsLong() - context.clock.wallMillis()) / 1000);
    }
  }

  private void registerMemory(ClusterLayer cluster, PartitionLayer partitions) {
    Meters.budget(meters, "append", partitions.environment.appendBudget());
    partitions.environment.commandBudget().register(meters, "commits");
    cluster.groups.memory().total().register(meters, "groups");
    partitions.environment.offsetMemory().total().register(meters, "offsets");
    partitions.environment.producerMemory().total().register(meters, "producers");
    partitions.environment.offsetMemory().registerLeaderShare(meters, "offsets_led");
    partitions.environment.producerMemory().registerLeaderShare(meters, "producers_led");

    Meters.budget(meters, "fetch", partitions.fetches.responseBudget());
    Meters.budget(meters, "fetch_heap", partitions.fetches.heapBudget());
    gauge("millrace.fetches.waiting", "Long polls in progress", partitions.fetches::waiting);
    gauge("millrace.fetches.waiting.limit", "Limit on long polls", partitions.fetches::maxWaiting);
    Runtime jvm = Runtime.getRuntime();
    gauge(
        "millrace.jvm.heap.used.bytes",
        "Heap in use, including garbage",
        () -> jvm.totalMemory() - jvm.freeMemory());
  }

  /** The source of a counter is referenced weakly, so it is this layer and not the supplier. */
  private void counter(String name, String help, LongSupplier total) {
    Meters.counter(meters, name, help, this, layer -> total.getAsLong());
  }

  private void gauge(String name, String help, Supplier<Number> value) {
    Meters.gauge(meters, name, help, value);
  }
}
