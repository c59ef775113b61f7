package io.millrace.broker;

import io.millrace.broker.monitor.ClusterEvents;
import io.millrace.broker.monitor.Readiness;
import java.util.function.BooleanSupplier;

/** Wires the readiness check, the events and the metrics that observe the other layers. */
final class MonitorLayer {

  final Readiness readiness;

  MonitorLayer(
      BrokerContext context, RaftLayer raft, ClusterLayer cluster, PartitionLayer partitions) {
    BooleanSupplier replicasOpen =
        () ->
            cluster.registrar.isCaughtUp(partitions.reconciler.lastReconciled())
                && !raft.replicas.isAnyStarting();
    readiness =
        new Readiness(
            replicasOpen,
            cluster.metadata::hasLeaderContact,
            raft.replicas::isDiskHung,
            context.diskSpace);
    var events =
        new ClusterEvents(
            context.self.id(),
            raft.metadataGroup,
            cluster.registrar::isCaughtUp,
            context.events,
            context.meters);
    raft.metadataGroup.addListener(events);
    cluster.leaders.addListener(events);
  }
}
