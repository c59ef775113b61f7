package io.millrace.kafka.admin;

import static java.util.Objects.requireNonNull;
import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.Futures;
import io.millrace.broker.config.HostPort;
import io.millrace.kafka.config.KafkaSettings;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BrokerStatusRequest;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.PeerChannel;
import io.millrace.protocol.message.ReplicaRole;
import io.millrace.protocol.message.ReplicaStatus;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.common.message.DescribeQuorumRequestData;
import org.apache.kafka.common.message.DescribeQuorumResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;

/**
 * Handles DescribeQuorum, by asking every broker for the state of its metadata replica. Offsets in
 * the response are Raft indexes. Thread-safe.
 */
public final class QuorumApi {

  private static final String KAFKA_NAME = "__cluster_metadata";
  private static final long TIMEOUT_MILLIS = 2000;
  private static final int FIRST_VERSION_WITH_NODES = 2;

  private final BrokerServices broker;

  /**
   * Concurrent requests share one collection, because it makes every broker report all replicas.
   */
  @GuardedBy("this")
  private CompletableFuture<Map<Integer, ReplicaStatus>> collection = completedFuture(Map.of());

  public QuorumApi(BrokerServices broker) {
    this.broker = broker;
  }

  public void register(ApiTable apis) {
    apis.add(ApiKeys.DESCRIBE_QUORUM, 0, 2, this::describeQuorum);
  }

  private CompletableFuture<DescribeQuorumResponseData> describeQuorum(
      KafkaRequest<DescribeQuorumRequestData> request) {
    request.caller().require(Permission.CLUSTER_DESCRIBE, "");
    return collect().thenApply(replicas -> toResponse(request, describe(replicas)));
  }

  /** Newer versions list the voters, with the addresses at which this client reaches them. */
  private DescribeQuorumResponseData toResponse(
      KafkaRequest<?> request, DescribeQuorumResponseData.PartitionData quorum) {
    var topic = new DescribeQuorumResponseData.TopicData().setTopicName(KAFKA_NAME);
    topic.partitions().add(quorum);
    var response = new DescribeQuorumResponseData().setTopics(List.of(topic));
    if (request.version() < FIRST_VERSION_WITH_NODES) {
      return response;
    }
    MetadataState state = broker.metadata().state();
    for (int id : new TreeSet<>(requireNonNull(state.metadataGroup()).voterBrokers())) {
      var node = new DescribeQuorumResponseData.Node().setNodeId(id);
      HostPort address =
          state.broker(id) == null ? null : request.addressOf(requireNonNull(state.broker(id)));
      if (address != null) {
        var listener =
            new DescribeQuorumResponseData.Listener()
                .setName(KafkaSettings.securityProtocol(broker));
        node.listeners().add(listener.setHost(address.host()).setPort(address.port()));
      }
      response.nodes().add(node);
    }
    return response;
  }

  /**
   * Returns the metadata replica of each broker. It has the default values if the broker is down.
   */
  private synchronized CompletableFuture<Map<Integer, ReplicaStatus>> collect() {
    if (collection.isDone()) {
      Map<Integer, CompletableFuture<ReplicaStatus>> replicas = new TreeMap<>();
      for (BrokerEntry each : broker.metadata().state().brokers()) {
        replicas.put(each.id(), replicasOf(each.id()).thenApply(QuorumApi::metadataReplica));
      }
      collection = Futures.byKey(replicas);
    }
    return collection;
  }

  private CompletableFuture<List<ReplicaStatus>> replicasOf(int id) {
    if (id == broker.identity().id()) {
      return CompletableFuture.supplyAsync(broker::replicaStatus, broker.readPool());
    }
    return broker
        .peerClient()
        .call(
            id,
            PeerChannel.PEER_CONTROL,
            ApiKind.BROKER_STATUS,
            BrokerStatusRequest.getDefaultInstance(),
            null,
            BrokerStatusResponse.parser(),
            TIMEOUT_MILLIS)
        .handle((response, down) -> down == null ? response.header().getReplicasList() : List.of());
  }

  private static ReplicaStatus metadataReplica(List<ReplicaStatus> replicas) {
    return replicas.stream()
        .filter(replica -> replica.getGroup().equals(RaftGroupId.METADATA_NAME))
        .findAny()
        .orElse(ReplicaStatus.getDefaultInstance());
  }

  private DescribeQuorumResponseData.PartitionData describe(Map<Integer, ReplicaStatus> replicas) {
    var leader =
        replicas.entrySet().stream()
            .filter(replica -> replica.getValue().getRole() == ReplicaRole.ROLE_LEADER)
            .max(Comparator.comparingLong(replica -> replica.getValue().getTerm()))
            .orElseThrow(
                () -> Errors.NOT_LEADER_OR_FOLLOWER.exception("There is no metadata leader"));
    long committed = leader.getValue().getCommitIndex();
    var quorum =
        new DescribeQuorumResponseData.PartitionData()
            .setLeaderId(leader.getKey())
            .setLeaderEpoch((int) leader.getValue().getTerm())
            .setHighWatermark(committed + 1);
    List<Integer> voters = requireNonNull(broker.metadata().state().metadataGroup()).voterBrokers();
    long now = broker.clock().wallMillis();
    replicas.forEach(
        (id, replica) -> {
          boolean responded = !replica.getGroup().isEmpty();
          var state =
              new DescribeQuorumResponseData.ReplicaState()
                  .setReplicaId(id)
                  .setLogEndOffset(responded ? replica.getLastIndex() + 1 : -1)
                  .setLastFetchTimestamp(responded ? now : -1)
                  .setLastCaughtUpTimestamp(
                      responded && replica.getLastIndex() >= committed ? now : -1);
          (voters.contains(id) ? quorum.currentVoters() : quorum.observers()).add(state);
        });
    return quorum;
  }
}
