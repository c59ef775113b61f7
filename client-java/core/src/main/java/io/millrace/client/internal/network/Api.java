package io.millrace.client.internal.network;

import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.AlterTopicResponse;
import io.millrace.protocol.message.AuthenticateResponse;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.ClaimResponse;
import io.millrace.protocol.message.ClientListResponse;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.CreateTopicResponse;
import io.millrace.protocol.message.DecommissionResponse;
import io.millrace.protocol.message.DeleteRecordsResponse;
import io.millrace.protocol.message.DeleteTopicResponse;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.GroupDeleteResponse;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.GroupListResponse;
import io.millrace.protocol.message.HelloResponse;
import io.millrace.protocol.message.InitProducerIdResponse;
import io.millrace.protocol.message.ListOffsetsResponse;
import io.millrace.protocol.message.LogLevelResponse;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.NetworkFaultsResponse;
import io.millrace.protocol.message.OffsetFetchResponse;
import io.millrace.protocol.message.PartitionDigestsResponse;
import io.millrace.protocol.message.PartitionSalvageResponse;
import io.millrace.protocol.message.ProduceResponse;
import io.millrace.protocol.message.QueueCreateResponse;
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
import io.millrace.protocol.message.TransactionEpochResponse;
import io.millrace.protocol.message.TransactionListResponse;
import io.millrace.protocol.message.UserAlterResponse;
import io.millrace.protocol.message.UserListResponse;

/**
 * A request kind as the client sends it.
 *
 * @param <R> the response type that the {@link ApiKind} declares
 */
public record Api<R extends Message>(ApiKind kind, Effect effect) {

  public static final Api<HelloResponse> HELLO = idempotent(ApiKind.HELLO);
  public static final Api<MetadataResponse> METADATA = readOnly(ApiKind.METADATA);
  public static final Api<ProduceResponse> PRODUCE = idempotent(ApiKind.PRODUCE);
  public static final Api<FetchResponse> FETCH = idempotent(ApiKind.FETCH);
  public static final Api<ListOffsetsResponse> LIST_OFFSETS = readOnly(ApiKind.LIST_OFFSETS);
  public static final Api<InitProducerIdResponse> INIT_PRODUCER_ID =
      readOnly(ApiKind.INIT_PRODUCER_ID);
  public static final Api<CreateTopicResponse> CREATE_TOPIC = once(ApiKind.CREATE_TOPIC);
  public static final Api<DeleteTopicResponse> DELETE_TOPIC = once(ApiKind.DELETE_TOPIC);
  public static final Api<AlterTopicResponse> ALTER_TOPIC = once(ApiKind.ALTER_TOPIC);
  public static final Api<DeleteRecordsResponse> DELETE_RECORDS =
      idempotent(ApiKind.DELETE_RECORDS);
  public static final Api<BrokerStatusResponse> BROKER_STATUS = idempotent(ApiKind.BROKER_STATUS);
  public static final Api<GroupHeartbeatResponse> GROUP_HEARTBEAT =
      idempotent(ApiKind.GROUP_HEARTBEAT);
  public static final Api<ClaimResponse> CLAIM = idempotent(ApiKind.CLAIM);
  public static final Api<CommitResponse> COMMIT = idempotent(ApiKind.COMMIT);
  public static final Api<PartitionDigestsResponse> PARTITION_DIGESTS =
      idempotent(ApiKind.PARTITION_DIGESTS);
  public static final Api<PartitionSalvageResponse> PARTITION_SALVAGE =
      idempotent(ApiKind.PARTITION_SALVAGE);
  public static final Api<OffsetFetchResponse> OFFSET_FETCH = readOnly(ApiKind.OFFSET_FETCH);
  public static final Api<NetworkFaultsResponse> NETWORK_FAULTS =
      idempotent(ApiKind.NETWORK_FAULTS);
  public static final Api<ReassignResponse> REASSIGN = idempotent(ApiKind.REASSIGN);
  public static final Api<BareResponse> BACKUP = readOnly(ApiKind.BACKUP);
  public static final Api<BareResponse> RESTORE = idempotent(ApiKind.RESTORE);
  public static final Api<DecommissionResponse> DECOMMISSION = idempotent(ApiKind.DECOMMISSION);
  public static final Api<BareResponse> DEMOTE = idempotent(ApiKind.DEMOTE);
  public static final Api<ClientListResponse> CLIENT_LIST = readOnly(ApiKind.CLIENT_LIST);
  public static final Api<LogLevelResponse> LOG_LEVEL = idempotent(ApiKind.LOG_LEVEL);
  public static final Api<RebuildReplicaResponse> REBUILD_REPLICA =
      idempotent(ApiKind.REBUILD_REPLICA);
  public static final Api<RecoverGroupResponse> RECOVER_GROUP = once(ApiKind.RECOVER_GROUP);
  public static final Api<GroupListResponse> GROUP_LIST = idempotent(ApiKind.GROUP_LIST);
  public static final Api<GroupDescribeResponse> GROUP_DESCRIBE = readOnly(ApiKind.GROUP_DESCRIBE);
  public static final Api<BareResponse> GROUP_RESET = once(ApiKind.GROUP_RESET);
  public static final Api<GroupDeleteResponse> GROUP_DELETE = once(ApiKind.GROUP_DELETE);

  public static final Api<QueueCreateResponse> QUEUE_CREATE = once(ApiKind.QUEUE_CREATE);
  public static final Api<BareResponse> QUEUE_ALTER = once(ApiKind.QUEUE_ALTER);
  public static final Api<BareResponse> QUEUE_DELETE = once(ApiKind.QUEUE_DELETE);
  public static final Api<QueueListResponse> QUEUE_LIST = readOnly(ApiKind.QUEUE_LIST);
  public static final Api<QueueReceiveResponse> QUEUE_RECEIVE = idempotent(ApiKind.QUEUE_RECEIVE);
  public static final Api<QueueSettleResponse> QUEUE_SETTLE = idempotent(ApiKind.QUEUE_SETTLE);
  public static final Api<QueueDescribeResponse> QUEUE_DESCRIBE = readOnly(ApiKind.QUEUE_DESCRIBE);
  public static final Api<QueueWhereResponse> QUEUE_WHERE = readOnly(ApiKind.QUEUE_WHERE);
  public static final Api<QueuePurgeResponse> QUEUE_PURGE = once(ApiKind.QUEUE_PURGE);
  public static final Api<QueueResolveResponse> QUEUE_RESOLVE = once(ApiKind.QUEUE_RESOLVE);

  public static final Api<TransactionEpochResponse> TRANSACTION_INIT =
      idempotent(ApiKind.TRANSACTION_INIT);
  public static final Api<TransactionEpochResponse> TRANSACTION_END =
      idempotent(ApiKind.TRANSACTION_END);
  public static final Api<TransactionListResponse> TRANSACTION_LIST =
      readOnly(ApiKind.TRANSACTION_LIST);
  public static final Api<BareResponse> TRANSACTION_ABORT = once(ApiKind.TRANSACTION_ABORT);

  public static final Api<AuthenticateResponse> AUTHENTICATE = idempotent(ApiKind.AUTHENTICATE);
  public static final Api<UserAlterResponse> USER_ALTER = once(ApiKind.USER_ALTER);
  public static final Api<UserListResponse> USER_LIST = readOnly(ApiKind.USER_LIST);

  /** How a request changes the cluster, which decides whether it is safe to retry. */
  public enum Effect {
    NONE,
    IDEMPOTENT,
    NON_IDEMPOTENT
  }

  private static <R extends Message> Api<R> readOnly(ApiKind kind) {
    return new Api<>(kind, Effect.NONE);
  }

  private static <R extends Message> Api<R> idempotent(ApiKind kind) {
    return new Api<>(kind, Effect.IDEMPOTENT);
  }

  /** A repeated change could overwrite a later one by another client, so it is sent only once. */
  private static <R extends Message> Api<R> once(ApiKind kind) {
    return new Api<>(kind, Effect.NON_IDEMPOTENT);
  }

  @SuppressWarnings("unchecked") // ApiTest checks R for each constant.
  Parser<R> parser() {
    return (Parser<R>) kind.response();
  }

  /** Returns the context of a response, which is its field 1. A peer's response may have none. */
  public static ResponseContext contextOf(Message response) {
    var field = response.getDescriptorForType().findFieldByNumber(1);
    return field != null && response.getField(field) instanceof ResponseContext context
        ? context
        : ResponseContext.getDefaultInstance();
  }
}
