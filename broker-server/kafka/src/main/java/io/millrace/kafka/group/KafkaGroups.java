package io.millrace.kafka.group;

import static io.millrace.auth.Permission.GROUP_DELETE;
import static io.millrace.auth.Permission.GROUP_DESCRIBE;
import static io.millrace.auth.Permission.GROUP_READ;
import static java.util.concurrent.CompletableFuture.completedFuture;

import com.google.protobuf.ByteString;
import io.millrace.auth.Permission;
import io.millrace.broker.BrokerServices;
import io.millrace.broker.cluster.metadata.message.ClassicMemberImage;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.config.HostPort;
import io.millrace.kafka.config.GroupConfigs;
import io.millrace.kafka.protocol.ApiErrors;
import io.millrace.kafka.protocol.ApiTable;
import io.millrace.kafka.protocol.KafkaRequest;
import io.millrace.kafka.protocol.TransactionCalls;
import io.millrace.kafka.share.ShareGroups;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutorService;
import java.util.function.Function;
import org.apache.kafka.common.errors.ApiException;
import org.apache.kafka.common.message.FindCoordinatorRequestData;
import org.apache.kafka.common.message.FindCoordinatorResponseData;
import org.apache.kafka.common.message.FindCoordinatorResponseData.Coordinator;
import org.apache.kafka.common.message.HeartbeatRequestData;
import org.apache.kafka.common.message.HeartbeatResponseData;
import org.apache.kafka.common.message.JoinGroupRequestData;
import org.apache.kafka.common.message.JoinGroupResponseData;
import org.apache.kafka.common.message.LeaveGroupRequestData;
import org.apache.kafka.common.message.LeaveGroupRequestData.MemberIdentity;
import org.apache.kafka.common.message.LeaveGroupResponseData;
import org.apache.kafka.common.message.OffsetCommitRequestData;
import org.apache.kafka.common.message.OffsetDeleteRequestData;
import org.apache.kafka.common.message.SyncGroupRequestData;
import org.apache.kafka.common.message.SyncGroupResponseData;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.ApiMessage;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.FindCoordinatorRequest;

/**
 * Registers the group APIs of the Kafka listener, and handles discovery and membership.
 * Thread-safe.
 */
public final class KafkaGroups implements AutoCloseable {

  private static final int FIRST_BATCHED_LEAVE_VERSION = 3;

  private final KafkaCoordinator coordinator;
  private final ExecutorService matcher;

  /** Adds the APIs to the table and starts the coordinator. */
  public KafkaGroups(
      BrokerServices services,
      ApiTable apis,
      TransactionCalls transactions,
      ShareGroups shares,
      GroupConfigs configs) {
    coordinator = new KafkaCoordinator(services);
    matcher = services.executors().newPool("kafka-patterns", 1);
    var offsets = new OffsetApis(coordinator);
    var admin = new GroupAdminApis(coordinator, shares, services.identity().id());
    apis.add(ApiKeys.FIND_COORDINATOR, 0, 4, this::findCoordinator);
    apis.add(ApiKeys.JOIN_GROUP, 0, 9, this::join);
    apis.add(
        ApiKeys.SYNC_GROUP,
        0,
        5,
        coordinated(GROUP_READ, SyncGroupRequestData::groupId, this::sync));
    apis.add(
        ApiKeys.HEARTBEAT,
        0,
        4,
        coordinated(GROUP_READ, HeartbeatRequestData::groupId, this::heartbeat));
    apis.add(
        ApiKeys.LEAVE_GROUP,
        0,
        5,
        coordinated(GROUP_READ, LeaveGroupRequestData::groupId, this::leave));
    apis.add(
        ApiKeys.OFFSET_COMMIT,
        2,
        9,
        coordinated(GROUP_READ, OffsetCommitRequestData::groupId, offsets::commit));
    apis.add(ApiKeys.OFFSET_FETCH, 1, 9, offsets::fetch);
    apis.add(
        ApiKeys.OFFSET_DELETE,
        0,
        0,
        coordinated(GROUP_DELETE, OffsetDeleteRequestData::groupId, offsets::delete));
    apis.add(
        ApiKeys.TXN_OFFSET_COMMIT, 0, 5, new TxnOffsetCommitApi(coordinator, transactions)::commit);
    apis.add(
        ApiKeys.CONSUMER_GROUP_HEARTBEAT,
        0,
        1,
        new ConsumerHeartbeatApi(coordinator, configs, matcher)::heartbeat);
    apis.add(ApiKeys.CONSUMER_GROUP_DESCRIBE, 0, 1, admin::describeConsumerGroups);
    apis.add(ApiKeys.LIST_GROUPS, 0, 5, admin::list);
    apis.add(ApiKeys.DESCRIBE_GROUPS, 0, 6, admin::describe);
    apis.add(ApiKeys.DELETE_GROUPS, 0, 2, admin::delete);
    coordinator.install();
  }

  /** Authorizes a request for one group, and then runs its handler on the coordinator thread. */
  private <Q extends ApiMessage, R extends ApiMessage> ApiTable.Handler<Q> coordinated(
      Permission permission,
      Function<Q, String> group,
      Function<KafkaRequest<Q>, CompletableFuture<R>> handler) {
    return request -> {
      request.caller().require(permission, group.apply(request.data()));
      return coordinator.submit(() -> handler.apply(request));
    };
  }

  private CompletableFuture<FindCoordinatorResponseData> findCoordinator(
      KafkaRequest<FindCoordinatorRequestData> request) {
    FindCoordinatorRequestData data = request.data();
    var response = new FindCoordinatorResponseData();
    if (request.version() >= FindCoordinatorRequest.MIN_BATCHED_VERSION) {
      data.coordinatorKeys().forEach(key -> response.coordinators().add(locate(request, key)));
    } else {
      Coordinator found = locate(request, data.key());
      response.setErrorCode(found.errorCode()).setErrorMessage(found.errorMessage());
      response.setNodeId(found.nodeId()).setHost(found.host()).setPort(found.port());
    }
    return completedFuture(response);
  }

  private Coordinator locate(KafkaRequest<FindCoordinatorRequestData> request, String key) {
    Coordinator result = new Coordinator().setKey(key).setErrorMessage(null);
    try {
      checkKey(request, key);
      BrokerEntry broker = coordinator.state().broker(coordinator.brokerId());
      if (broker == null) {
        throw Errors.COORDINATOR_NOT_AVAILABLE.exception("The metadata leader is unknown");
      }
      HostPort address = request.addressOf(broker);
      if (address == null) {
        throw Errors.COORDINATOR_NOT_AVAILABLE.exception(
            "Broker " + broker.id() + " has no Kafka listener. Set kafka.listen on all brokers");
      }
      return result.setNodeId(broker.id()).setHost(address.host()).setPort(address.port());
    } catch (ApiException e) {
      result.setErrorCode(Errors.forException(e).code()).setErrorMessage(ApiErrors.of(e).message());
      return result.setNodeId(-1).setPort(-1);
    }
  }

  /** The metadata leader coordinates both groups and transactions. */
  private void checkKey(KafkaRequest<FindCoordinatorRequestData> request, String key) {
    byte type = request.data().keyType();
    if (type == FindCoordinatorRequest.CoordinatorType.GROUP.id()) {
      request.caller().require(GROUP_DESCRIBE, key);
      KafkaCoordinator.checkSyntax(key);
    } else if (type == FindCoordinatorRequest.CoordinatorType.TRANSACTION.id()) {
      request.caller().require(Permission.TRANSACTION_DESCRIBE, key);
    } else {
      throw Errors.INVALID_REQUEST.exception("There is no coordinator for keys of type " + type);
    }
  }

  private CompletableFuture<JoinGroupResponseData> join(
      KafkaRequest<JoinGroupRequestData> request) {
    JoinGroupRequestData data = request.data();
    request.caller().require(GROUP_READ, data.groupId());
    // Version 0 has no rebalance timeout, and kafkajs sends 0 if it has none. Taken literally, that
    // would remove the member before its SyncGroup arrives.
    int rebalanceMillis =
        data.rebalanceTimeoutMs() > 0 ? data.rebalanceTimeoutMs() : data.sessionTimeoutMs();
    var member =
        ClassicMemberImage.newBuilder()
            .setMember(data.memberId())
            .setInstance(Objects.requireNonNullElse(data.groupInstanceId(), ""))
            .setClientId(request.clientId())
            .setHost(request.connection().remote())
            .setSessionTimeoutMillis(data.sessionTimeoutMs())
            .setRebalanceTimeoutMillis(rebalanceMillis);
    for (var protocol : data.protocols()) {
      member
          .addProtocolsBuilder()
          .setName(protocol.name())
          .setMetadata(ByteString.copyFrom(protocol.metadata()));
    }
    return coordinator.submit(
        () -> {
          Errors conflict = Errors.INCONSISTENT_GROUP_PROTOCOL;
          coordinator.checkName(data.groupId(), conflict);
          var group = coordinator.acquire(data.groupId(), request.caller().user(), conflict);
          group.migration.admitClassic(
              data.protocolType(),
              member.build(),
              topic -> request.caller().require(Permission.TOPIC_DESCRIBE, topic));
          return group.membership.join(data.protocolType(), member.build(), request.version());
        });
  }

  private CompletableFuture<SyncGroupResponseData> sync(
      KafkaRequest<SyncGroupRequestData> request) {
    return coordinator.get(request.data().groupId()).membership.sync(request.data());
  }

  private CompletableFuture<HeartbeatResponseData> heartbeat(
      KafkaRequest<HeartbeatRequestData> request) {
    HeartbeatRequestData data = request.data();
    ClassicGroup group = coordinator.get(data.groupId()).membership;
    group.heartbeat(data.memberId(), data.groupInstanceId(), data.generationId());
    return completedFuture(new HeartbeatResponseData());
  }

  private CompletableFuture<LeaveGroupResponseData> leave(
      KafkaRequest<LeaveGroupRequestData> request) {
    LeaveGroupRequestData data = request.data();
    var group = coordinator.get(data.groupId());
    var response = new LeaveGroupResponseData();
    if (request.version() >= FIRST_BATCHED_LEAVE_VERSION) {
      return group.leave(data.members()).thenApply(response::setMembers);
    }
    return group
        .membership
        .leave(List.of(new MemberIdentity().setMemberId(data.memberId())))
        .thenApply(results -> response.setErrorCode(results.get(0).errorCode()));
  }

  @Override
  public void close() {

    matcher.shutdownNow();
  }
}
