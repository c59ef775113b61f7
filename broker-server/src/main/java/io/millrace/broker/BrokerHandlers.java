package io.millrace.broker;

import io.millrace.broker.api.AlterTopicHandler;
import io.millrace.broker.api.BrokerStatusHandler;
import io.millrace.broker.api.ClaimHandler;
import io.millrace.broker.api.CommitHandler;
import io.millrace.broker.api.CreateTopicHandler;
import io.millrace.broker.api.DecommissionHandler;
import io.millrace.broker.api.DeduplicatingErrorLog;
import io.millrace.broker.api.DeleteRecordsHandler;
import io.millrace.broker.api.DeleteTopicHandler;
import io.millrace.broker.api.FetchHandler;
import io.millrace.broker.api.GroupDeleteHandler;
import io.millrace.broker.api.GroupDescribeHandler;
import io.millrace.broker.api.GroupEraseHandler;
import io.millrace.broker.api.GroupHeartbeatHandler;
import io.millrace.broker.api.GroupListHandler;
import io.millrace.broker.api.GroupResetHandler;
import io.millrace.broker.api.HelloHandler;
import io.millrace.broker.api.InitProducerIdHandler;
import io.millrace.broker.api.LeaderAnnouncementHandler;
import io.millrace.broker.api.ListOffsetsHandler;
import io.millrace.broker.api.MetadataCommandHandler;
import io.millrace.broker.api.MetadataHandler;
import io.millrace.broker.api.NetworkFaultsHandler;
import io.millrace.broker.api.OffsetFetchHandler;
import io.millrace.broker.api.PartitionDigestsHandler;
import io.millrace.broker.api.PartitionSalvageHandler;
import io.millrace.broker.api.PeerAuthenticator;
import io.millrace.broker.api.PeerHelloHandler;
import io.millrace.broker.api.PeerPingHandler;
import io.millrace.broker.api.PeerProofHandler;
import io.millrace.broker.api.ProduceHandler;
import io.millrace.broker.api.RaftHandler;
import io.millrace.broker.api.ReassignHandler;
import io.millrace.broker.api.RebuildReplicaHandler;
import io.millrace.broker.api.RecoverGroupHandler;
import io.millrace.broker.api.ReplicaCheckpointHandler;
import io.millrace.broker.api.ReplicaFetchHandler;
import io.millrace.broker.api.ReplicaOperations;
import io.millrace.broker.api.ReplicaStateHandler;
import io.millrace.broker.api.RequestLimits;
import io.millrace.broker.api.RequestRejectedException;
import io.millrace.broker.api.Routes;
import io.millrace.broker.api.TransferLeaderHandler;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.MetadataService;
import io.millrace.broker.cluster.ProducerIds;
import io.millrace.broker.cluster.controller.LeaderMover;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.group.GroupRuntime;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.partition.FetchCoordinator;
import io.millrace.broker.partition.PartitionLookup;
import io.millrace.broker.peer.KnownPeers;
import io.millrace.broker.raft.transport.RaftTransport;
import io.millrace.broker.replica.repair.Refills;
import io.millrace.broker.replica.repair.ReplicaSource;
import io.millrace.broker.security.PeerCredentials;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.PeerHelloRequest;
import io.netty.util.Timer;
import java.util.List;
import java.util.concurrent.Executor;
import java.util.function.BooleanSupplier;
import java.util.function.IntConsumer;
import java.util.function.Predicate;

/**
 * What the handlers of requests need, and the handlers themselves, one per kind.
 *
 * @param readers runs what reads files or takes locks
 * @param knownGroups groups that have a replica here
 * @param copies runs what reads whole logs for other brokers
 * @param operations what an operator does to replicas
 */
record BrokerHandlers(
    LocalBroker self,
    int maxFrameBytes,
    MetadataService metadata,
    DiskSpace diskSpace,
    BooleanSupplier metadataCaughtUp,
    LeaderDirectory leaders,
    IntConsumer metadataIdx,
    PartitionLookup partitions,
    FetchCoordinator fetches,
    GroupRuntime groups,
    RaftTransport peerRequests,
    PeerPingHandler.Listener pings,
    LeaderMover mover,
    PeerCredentials credentials,
    KnownPeers knownPeers,
    PeerGreeting greeting,
    BrokerStatusHandler.Source status,
    NetworkFaultsHandler faults,
    Timer timer,
    Executor readers,
    ReplicaSource replicaSource,
    Refills refills,
    Predicate<String> knownGroups,
    Executor copies,
    ReplicaOperations operations,
    DeduplicatingErrorLog errors) {

  /** Is told where a broker listens, by the broker itself. */
  interface PeerGreeting {
    void peerSaid(int brokerId, String host, int port);
  }

  Routes all() {
    RequestLimits limits = RequestLimits.DEFAULT;
    return new Routes(
        List.of(
            new HelloHandler(self, maxFrameBytes, Broker.FEATURE_LEVEL, Broker.VERSION),
            new MetadataHandler(metadata, metadataCaughtUp, limits),
            new ProduceHandler(partitions, timer, limits),
            new FetchHandler(fetches, partitions),
            new ListOffsetsHandler(partitions, readers, limits, errors),
            new InitProducerIdHandler(new ProducerIds(self.id(), metadata), errors),
            new CreateTopicHandler(metadata, diskSpace, errors),
            new DeleteTopicHandler(metadata, errors),
            new AlterTopicHandler(metadata, errors),
            new DeleteRecordsHandler(partitions, timer, limits, errors),
            new GroupHeartbeatHandler(groups),
            new ClaimHandler(metadata, partitions, timer, limits, errors),
            new CommitHandler(metadata, partitions, timer, limits, errors),
            new OffsetFetchHandler(metadata, partitions, this::leaderless, readers, limits, errors),
            new GroupListHandler(self.id(), groups, metadata, partitions, readers, errors),
            new GroupDescribeHandler(groups),
            new GroupDeleteHandler(groups),
            new GroupResetHandler(groups),
            new GroupEraseHandler(metadata, partitions, this::leaderless, timer, limits, errors),
            new BrokerStatusHandler(self, Broker.VERSION, status, readers, errors),
            faults,
            new ReassignHandler(metadata, errors),
            new DecommissionHandler(metadata, errors),
            new RebuildReplicaHandler(operations, errors),
            new RecoverGroupHandler(operations, errors),
            new PeerHelloHandler(self, credentials),
            new PeerProofHandler(credentials, authenticator(), errors),
            new PeerPingHandler(pings),
            new RaftHandler(peerRequests),
            new MetadataCommandHandler(metadata, errors),
            new LeaderAnnouncementHandler(leaders, metadataIdx),
            new TransferLeaderHandler(self.id(), mover, errors),
            new ReplicaStateHandler(replicaSource, knownGroups, copies, errors),
            new ReplicaFetchHandler(replicaSource, copies, errors),
            new PartitionDigestsHandler(replicaSource, copies, errors),
            new PartitionSalvageHandler(refills, copies, errors),
            new ReplicaCheckpointHandler(replicaSource, copies, errors)));
  }

  private List<LeaderDirectory.Key> leaderless() {
    if (!metadataCaughtUp.getAsBoolean()) {
      throw new RequestRejectedException(
          ErrorCode.NOT_READY,
          "this broker does not know yet which partitions it has; ask again after a moment");
    }
    return leaders.withoutLeader(metadata.state());
  }

  private PeerAuthenticator authenticator() {
    return (PeerHelloRequest hello, String remote) -> {
      String refusal = knownPeers.refusal(hello.getBrokerId(), hello.getIncarnation());
      if (refusal != null && hello.getJoins()) {
        // It lost its directory and asks for its place again. Until that is committed nobody talks
        // to it, and it runs no replica that could say anything; its address is not believed.
        return;
      }
      if (refusal != null) {
        throw new RequestRejectedException(ErrorCode.INCARNATION_MISMATCH, refusal);
      }
      greeting.peerSaid(hello.getBrokerId(), hello.getHost(), hello.getPort());
    };
  }
}
