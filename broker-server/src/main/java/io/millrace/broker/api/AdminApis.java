package io.millrace.broker.api;

import io.millrace.broker.admin.ReplicaAdmin;
import io.millrace.broker.admin.StatusReport;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.broker.replica.repair.Refills;
import io.millrace.broker.replica.repair.SalvagePlan;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BrokerStatusRequest;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.EntryRange;
import io.millrace.protocol.message.PartitionSalvageRequest;
import io.millrace.protocol.message.PartitionSalvageResponse;
import io.millrace.protocol.message.RebuildReplicaRequest;
import io.millrace.protocol.message.RecoverGroupRequest;
import java.io.IOException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/**
 * Handles operator requests that address one broker: its status and the repair of its replicas.
 *
 * @param startNanos {@link System#nanoTime} at broker startup
 * @param readers collects the status, which takes Raft node locks
 * @param repairExecutor runs salvage requests, which can wait for a repair
 */
public record AdminApis(
    LocalBroker self,
    String version,
    long startNanos,
    StatusReport status,
    NetworkFaults faults,
    ReplicaAdmin replicaAdmin,
    Refills refills,
    Executor readers,
    Executor repairExecutor) {

  public void register(Routes routes) {
    routes.add(ApiKind.BROKER_STATUS, this::brokerStatus);
    routes.add(ApiKind.REBUILD_REPLICA, this::rebuildReplica);
    routes.add(ApiKind.RECOVER_GROUP, this::recoverGroup);
    routes.add(ApiKind.PARTITION_SALVAGE, this::salvage);
  }

  private void brokerStatus(RequestContext request, Responder responder) {
    String segmentsOf = request.header(BrokerStatusRequest.parser()).getSegmentsOf();
    responder.execute(readers, () -> responder.respond(collectStatus(segmentsOf)));
  }

  private BrokerStatusResponse collectStatus(String segmentsOf) {
    return BrokerStatusResponse.newBuilder()
        .setClusterId(self.clusterId())
        .setBrokerId(self.id())
        .setIncarnation(self.incarnation().toString())
        .setVersion(version)
        .setPid(ProcessHandle.current().pid())
        .setUptimeMillis(TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNanos))
        .setMetadataLeader(status.metadataLeader())
        .addAllReplicas(status.replicas(segmentsOf))
        .addAllGauges(status.gauges())
        .addAllNetworkFaults(NetworkFaultsHandler.toWire(faults.active()))
        .addAllUnreachablePeers(status.unreachedPeers())
        .setDisk(status.disk())
        .build();
  }

  private void rebuildReplica(RequestContext request, Responder responder) {
    responder.respondWhenDone(replicaAdmin.rebuild(request.header(RebuildReplicaRequest.parser())));
  }

  private void recoverGroup(RequestContext request, Responder responder) {
    responder.respondWhenDone(replicaAdmin.recover(request.header(RecoverGroupRequest.parser())));
  }

  private void salvage(RequestContext request, Responder responder) {
    PartitionSalvageRequest header = request.header(PartitionSalvageRequest.parser());
    responder.execute(repairExecutor, () -> responder.respond(runSalvage(header)));
  }

  private PartitionSalvageResponse runSalvage(PartitionSalvageRequest header) throws IOException {
    SalvagePlan plan = refills.salvagePlan(header.getGroup());
    if (plan == null) {
      return PartitionSalvageResponse.getDefaultInstance();
    }
    if (header.getExecute()) {
      refills.permitLoss(header.getGroup(), header.getAcceptLossFrom());
    }
    PartitionSalvageResponse.Builder response =
        PartitionSalvageResponse.newBuilder()
            .setWaiting(true)
            .setStep(plan.step())
            .setKeptNextIndex(plan.keptNextIndex())
            .setKeptNextOffset(plan.keptNextOffset())
            .setKeptFromOffset(plan.keptFromOffset())
            .setKnownNextIndex(plan.knownNextIndex())
            .setKnownNextOffset(plan.knownNextOffset());
    for (var range : plan.damaged()) {
      response.addCorrupt(
          EntryRange.newBuilder()
              .setFirstIndex(range.firstIndex())
              .setNextIndex(range.nextIndex())
              .setFirstOffset(range.firstOffset())
              .setNextOffset(range.nextOffset()));
    }
    return response.build();
  }
}
