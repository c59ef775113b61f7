package io.millrace.broker.admin;

import io.millrace.broker.api.RequestContext;
import io.millrace.broker.api.Responder;
import io.millrace.broker.api.Routes;
import io.millrace.broker.common.Platform;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BrokerStatusRequest;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.PartitionSalvageRequest;
import io.millrace.protocol.message.RebuildReplicaRequest;
import io.millrace.protocol.message.RecoverGroupRequest;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/**
 * Handles operator requests that address one broker: its status and the repair of its replicas.
 *
 * @param startNanos {@link System#nanoTime} at broker startup
 * @param readers collects the status, which takes Raft node locks
 * @param commandExecutor runs operator commands, which can wait for other brokers
 */
public record AdminApis(
    LocalBroker self,
    String version,
    long startNanos,
    StatusReport status,
    NetworkFaults faults,
    ReplicaAdmin replicaAdmin,
    Executor readers,
    Executor commandExecutor) {

  public void register(Routes routes) {
    routes.add(ApiKind.BROKER_STATUS, this::brokerStatus);
    routes.add(ApiKind.REBUILD_REPLICA, this::rebuildReplica);
    routes.add(ApiKind.RECOVER_GROUP, this::recoverGroup);
    routes.add(ApiKind.PARTITION_SALVAGE, this::salvage);
  }

  private void brokerStatus(RequestContext request, Responder responder) {
    var header = request.header(BrokerStatusRequest.parser()).toBuilder();
    header.setMeasureDirectory(header.getMeasureDirectory() && request.scope().canSeeCluster());
    responder.execute(
        readers,
        () -> {
          var response = collectStatus(header.build());
          if (header.getMeasureDirectory()) {
            response.setDirectory(status.directorySizes());
          }
          responder.respond(response.build());
        });
  }

  private BrokerStatusResponse.Builder collectStatus(BrokerStatusRequest request) {
    return BrokerStatusResponse.newBuilder()
        .setClusterId(self.clusterId())
        .setBrokerId(self.id())
        .setIncarnation(self.incarnation().toString())
        .setVersion(version)
        .setPid(ProcessHandle.current().pid())
        .setUptimeMillis(TimeUnit.NANOSECONDS.toMillis(Platform.current().nanoTime() - startNanos))
        .setMetadataLeader(status.metadataLeader(self.id()))
        .addAllReplicas(status.replicas(request))
        .addAllGauges(status.gauges())
        .addAllNetworkFaults(NetworkFaultsHandler.toWire(faults.active()))
        .addAllUnreachablePeers(status.downPeers().get())
        .setDisk(status.disk())
        .setUplinkSaturated(status.uplink().hasStandingQueues())
        .setLagsBehindSeveral(status.lag().lagsBehindSeveral())
        .addAllNotices(status.notices(self.id()))
        .addAllReachedLimits(status.reachedLimits())
        .addAllExpiringCertificates(status.expiringCertificates());
  }

  private void rebuildReplica(RequestContext request, Responder responder) {
    RebuildReplicaRequest header = request.header(RebuildReplicaRequest.parser());
    responder.execute(commandExecutor, () -> responder.respond(replicaAdmin.rebuild(header)));
  }

  private void recoverGroup(RequestContext request, Responder responder) {
    RecoverGroupRequest header = request.header(RecoverGroupRequest.parser());
    responder.execute(commandExecutor, () -> responder.respond(replicaAdmin.recover(header)));
  }

  private void salvage(RequestContext request, Responder responder) {
    PartitionSalvageRequest header = request.header(PartitionSalvageRequest.parser());
    responder.execute(commandExecutor, () -> responder.respond(replicaAdmin.salvage(header)));
  }
}
