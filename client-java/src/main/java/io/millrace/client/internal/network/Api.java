package io.millrace.client.internal.network;

import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.AlterTopicResponse;
import io.millrace.protocol.message.AuthenticateResponse;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.ClaimResponse;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.CreateTopicResponse;
import io.millrace.protocol.message.DecommissionResponse;
import io.millrace.protocol.message.DeleteRecordsResponse;
import io.millrace.protocol.message.DeleteTopicResponse;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.GroupDeleteResponse;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupEraseResponse;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.GroupListResponse;
import io.millrace.protocol.message.GroupResetResponse;
import io.millrace.protocol.message.HelloResponse;
import io.millrace.protocol.message.InitProducerIdResponse;
import io.millrace.protocol.message.ListOffsetsResponse;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.NetworkFaultsResponse;
import io.millrace.protocol.message.OffsetFetchResponse;
import io.millrace.protocol.message.PartitionDigestsResponse;
import io.millrace.protocol.message.PartitionSalvageResponse;
import io.millrace.protocol.message.ProduceResponse;
import io.millrace.protocol.message.QueueCreateResponse;
import io.millrace.protocol.message.QueueDeleteResponse;
import io.millrace.protocol.message.QueueDescribeResponse;
import io.millrace.protocol.message.QueueListResponse;
import io.millrace.protocol.message.QueuePurgeResponse;
import io.millrace.protocol.message.QueueReceiveResponse;
import io.millrace.protocol.message.QueueResolveResponse;
import io.millrace.protocol.message.QueueSettleResponse;
import io.millrace.protocol.message.QueueWhereResponse;
import io.millrace.protocol.message.ReassignResponse;
import io.millrace.protocol.message.RebuildReplicaResponse;
import io.millrace.protocol.message.RecoverGroupResponse;
import io.millrace.protocol.message.ResponseContext;
import io.millrace.protocol.message.UserAlterResponse;
import io.millrace.protocol.message.UserListResponse;
import java.util.function.Function;

/** A request type, with the parser of its response and the accessor for the response's context. */
public record Api<R extends Message>(
    ApiKind kind, Parser<R> parser, Function<R, ResponseContext> context) {

  public static final Api<HelloResponse> HELLO =
      new Api<>(ApiKind.HELLO, HelloResponse.parser(), HelloResponse::getContext);
  public static final Api<MetadataResponse> METADATA =
      new Api<>(ApiKind.METADATA, MetadataResponse.parser(), MetadataResponse::getContext);
  public static final Api<ProduceResponse> PRODUCE =
      new Api<>(ApiKind.PRODUCE, ProduceResponse.parser(), ProduceResponse::getContext);
  public static final Api<FetchResponse> FETCH =
      new Api<>(ApiKind.FETCH, FetchResponse.parser(), FetchResponse::getContext);
  public static final Api<ListOffsetsResponse> LIST_OFFSETS =
      new Api<>(
          ApiKind.LIST_OFFSETS, ListOffsetsResponse.parser(), ListOffsetsResponse::getContext);
  public static final Api<InitProducerIdResponse> INIT_PRODUCER_ID =
      new Api<>(
          ApiKind.INIT_PRODUCER_ID,
          InitProducerIdResponse.parser(),
          InitProducerIdResponse::getContext);
  public static final Api<CreateTopicResponse> CREATE_TOPIC =
      new Api<>(
          ApiKind.CREATE_TOPIC, CreateTopicResponse.parser(), CreateTopicResponse::getContext);
  public static final Api<DeleteTopicResponse> DELETE_TOPIC =
      new Api<>(
          ApiKind.DELETE_TOPIC, DeleteTopicResponse.parser(), DeleteTopicResponse::getContext);
  public static final Api<AlterTopicResponse> ALTER_TOPIC =
      new Api<>(ApiKind.ALTER_TOPIC, AlterTopicResponse.parser(), AlterTopicResponse::getContext);
  public static final Api<DeleteRecordsResponse> DELETE_RECORDS =
      new Api<>(
          ApiKind.DELETE_RECORDS,
          DeleteRecordsResponse.parser(),
          DeleteRecordsResponse::getContext);
  public static final Api<BrokerStatusResponse> BROKER_STATUS =
      new Api<>(
          ApiKind.BROKER_STATUS, BrokerStatusResponse.parser(), BrokerStatusResponse::getContext);
  public static final Api<GroupHeartbeatResponse> GROUP_HEARTBEAT =
      new Api<>(
          ApiKind.GROUP_HEARTBEAT,
          GroupHeartbeatResponse.parser(),
          GroupHeartbeatResponse::getContext);
  public static final Api<ClaimResponse> CLAIM =
      new Api<>(ApiKind.CLAIM, ClaimResponse.parser(), ClaimResponse::getContext);
  public static final Api<CommitResponse> COMMIT =
      new Api<>(ApiKind.COMMIT, CommitResponse.parser(), CommitResponse::getContext);
  public static final Api<PartitionDigestsResponse> PARTITION_DIGESTS =
      new Api<>(
          ApiKind.PARTITION_DIGESTS,
          PartitionDigestsResponse.parser(),
          PartitionDigestsResponse::getContext);
  public static final Api<PartitionSalvageResponse> PARTITION_SALVAGE =
      new Api<>(
          ApiKind.PARTITION_SALVAGE,
          PartitionSalvageResponse.parser(),
          PartitionSalvageResponse::getContext);
  public static final Api<OffsetFetchResponse> OFFSET_FETCH =
      new Api<>(
          ApiKind.OFFSET_FETCH, OffsetFetchResponse.parser(), OffsetFetchResponse::getContext);
  public static final Api<NetworkFaultsResponse> NETWORK_FAULTS =
      new Api<>(
          ApiKind.NETWORK_FAULTS,
          NetworkFaultsResponse.parser(),
          NetworkFaultsResponse::getContext);
  public static final Api<ReassignResponse> REASSIGN =
      new Api<>(ApiKind.REASSIGN, ReassignResponse.parser(), ReassignResponse::getContext);
  public static final Api<DecommissionResponse> DECOMMISSION =
      new Api<>(
          ApiKind.DECOMMISSION, DecommissionResponse.parser(), DecommissionResponse::getContext);
  public static final Api<RebuildReplicaResponse> REBUILD_REPLICA =
      new Api<>(
          ApiKind.REBUILD_REPLICA,
          RebuildReplicaResponse.parser(),
          RebuildReplicaResponse::getContext);
  public static final Api<RecoverGroupResponse> RECOVER_GROUP =
      new Api<>(
          ApiKind.RECOVER_GROUP, RecoverGroupResponse.parser(), RecoverGroupResponse::getContext);
  public static final Api<GroupListResponse> GROUP_LIST =
      new Api<>(ApiKind.GROUP_LIST, GroupListResponse.parser(), GroupListResponse::getContext);
  public static final Api<GroupDescribeResponse> GROUP_DESCRIBE =
      new Api<>(
          ApiKind.GROUP_DESCRIBE,
          GroupDescribeResponse.parser(),
          GroupDescribeResponse::getContext);
  public static final Api<GroupResetResponse> GROUP_RESET =
      new Api<>(ApiKind.GROUP_RESET, GroupResetResponse.parser(), GroupResetResponse::getContext);
  public static final Api<GroupDeleteResponse> GROUP_DELETE =
      new Api<>(
          ApiKind.GROUP_DELETE, GroupDeleteResponse.parser(), GroupDeleteResponse::getContext);
  public static final Api<GroupEraseResponse> GROUP_ERASE =
      new Api<>(ApiKind.GROUP_ERASE, GroupEraseResponse.parser(), GroupEraseResponse::getContext);
  public static final Api<QueueCreateResponse> QUEUE_CREATE =
      new Api<>(
          ApiKind.QUEUE_CREATE, QueueCreateResponse.parser(), QueueCreateResponse::getContext);
  public static final Api<QueueDeleteResponse> QUEUE_DELETE =
      new Api<>(
          ApiKind.QUEUE_DELETE, QueueDeleteResponse.parser(), QueueDeleteResponse::getContext);
  public static final Api<QueueListResponse> QUEUE_LIST =
      new Api<>(ApiKind.QUEUE_LIST, QueueListResponse.parser(), QueueListResponse::getContext);
  public static final Api<QueueReceiveResponse> QUEUE_RECEIVE =
      new Api<>(
          ApiKind.QUEUE_RECEIVE, QueueReceiveResponse.parser(), QueueReceiveResponse::getContext);
  public static final Api<QueueSettleResponse> QUEUE_SETTLE =
      new Api<>(
          ApiKind.QUEUE_SETTLE, QueueSettleResponse.parser(), QueueSettleResponse::getContext);
  public static final Api<QueueDescribeResponse> QUEUE_DESCRIBE =
      new Api<>(
          ApiKind.QUEUE_DESCRIBE,
          QueueDescribeResponse.parser(),
          QueueDescribeResponse::getContext);
  public static final Api<QueueWhereResponse> QUEUE_WHERE =
      new Api<>(ApiKind.QUEUE_WHERE, QueueWhereResponse.parser(), QueueWhereResponse::getContext);
  public static final Api<QueuePurgeResponse> QUEUE_PURGE =
      new Api<>(ApiKind.QUEUE_PURGE, QueuePurgeResponse.parser(), QueuePurgeResponse::getContext);
  public static final Api<QueueResolveResponse> QUEUE_RESOLVE =
      new Api<>(
          ApiKind.QUEUE_RESOLVE, QueueResolveResponse.parser(), QueueResolveResponse::getContext);

  public static final Api<AuthenticateResponse> AUTHENTICATE =
      new Api<>(
          ApiKind.AUTHENTICATE, AuthenticateResponse.parser(), AuthenticateResponse::getContext);
  public static final Api<UserAlterResponse> USER_ALTER =
      new Api<>(ApiKind.USER_ALTER, UserAlterResponse.parser(), UserAlterResponse::getContext);
  public static final Api<UserListResponse> USER_LIST =
      new Api<>(ApiKind.USER_LIST, UserListResponse.parser(), UserListResponse::getContext);

  /** How a request changes the cluster, which decides whether it is safe to retry. */
  public enum Effect {
    NONE,
    IDEMPOTENT,
    NON_IDEMPOTENT
  }

  public Effect effect() {
    return switch (kind) {
      case METADATA, LIST_OFFSETS, OFFSET_FETCH, GROUP_DESCRIBE, INIT_PRODUCER_ID -> Effect.NONE;
      // A repeated topic change could overwrite a later one by another client.
      case CREATE_TOPIC, ALTER_TOPIC, DELETE_TOPIC -> Effect.NON_IDEMPOTENT;
      case QUEUE_LIST, QUEUE_DESCRIBE, QUEUE_WHERE -> Effect.NONE;
      case QUEUE_CREATE, QUEUE_DELETE, QUEUE_PURGE, QUEUE_RESOLVE -> Effect.NON_IDEMPOTENT;
      case USER_LIST -> Effect.NONE;
      case USER_ALTER -> Effect.NON_IDEMPOTENT;
      default -> Effect.IDEMPOTENT;
    };
  }
}
