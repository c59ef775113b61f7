package io.millrace.protocol.frame;

import com.google.protobuf.Message;
import com.google.protobuf.Parser;
import io.millrace.protocol.message.AlterTopicRequest;
import io.millrace.protocol.message.AlterTopicResponse;
import io.millrace.protocol.message.AuthenticateRequest;
import io.millrace.protocol.message.AuthenticateResponse;
import io.millrace.protocol.message.BackupRequest;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.BarrierProgressRequest;
import io.millrace.protocol.message.BarrierProgressResponse;
import io.millrace.protocol.message.BrokerStatusRequest;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.ClaimRequest;
import io.millrace.protocol.message.ClaimResponse;
import io.millrace.protocol.message.ClientListRequest;
import io.millrace.protocol.message.ClientListResponse;
import io.millrace.protocol.message.CommitRequest;
import io.millrace.protocol.message.CommitResponse;
import io.millrace.protocol.message.CreateTopicRequest;
import io.millrace.protocol.message.CreateTopicResponse;
import io.millrace.protocol.message.DeadLetterRequest;
import io.millrace.protocol.message.DeadLetterResponse;
import io.millrace.protocol.message.DecommissionRequest;
import io.millrace.protocol.message.DecommissionResponse;
import io.millrace.protocol.message.DeleteRecordsRequest;
import io.millrace.protocol.message.DeleteRecordsResponse;
import io.millrace.protocol.message.DeleteTopicRequest;
import io.millrace.protocol.message.DeleteTopicResponse;
import io.millrace.protocol.message.DemoteRequest;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.GroupDeleteRequest;
import io.millrace.protocol.message.GroupDeleteResponse;
import io.millrace.protocol.message.GroupDescribeRequest;
import io.millrace.protocol.message.GroupDescribeResponse;
import io.millrace.protocol.message.GroupEraseRequest;
import io.millrace.protocol.message.GroupEraseResponse;
import io.millrace.protocol.message.GroupHeartbeatRequest;
import io.millrace.protocol.message.GroupHeartbeatResponse;
import io.millrace.protocol.message.GroupListRequest;
import io.millrace.protocol.message.GroupListResponse;
import io.millrace.protocol.message.GroupRegisterRequest;
import io.millrace.protocol.message.GroupResetRequest;
import io.millrace.protocol.message.HelloRequest;
import io.millrace.protocol.message.HelloResponse;
import io.millrace.protocol.message.InitProducerIdRequest;
import io.millrace.protocol.message.InitProducerIdResponse;
import io.millrace.protocol.message.LeaderAnnouncement;
import io.millrace.protocol.message.LeaderAnnouncementResponse;
import io.millrace.protocol.message.ListOffsetsRequest;
import io.millrace.protocol.message.ListOffsetsResponse;
import io.millrace.protocol.message.LogLevelRequest;
import io.millrace.protocol.message.LogLevelResponse;
import io.millrace.protocol.message.MetadataCommandHeader;
import io.millrace.protocol.message.MetadataCommandResponse;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.NetworkFaultsRequest;
import io.millrace.protocol.message.NetworkFaultsResponse;
import io.millrace.protocol.message.OffsetFetchRequest;
import io.millrace.protocol.message.OffsetFetchResponse;
import io.millrace.protocol.message.PartitionDigestsRequest;
import io.millrace.protocol.message.PartitionDigestsResponse;
import io.millrace.protocol.message.PartitionSalvageRequest;
import io.millrace.protocol.message.PartitionSalvageResponse;
import io.millrace.protocol.message.PeerHelloRequest;
import io.millrace.protocol.message.PeerHelloResponse;
import io.millrace.protocol.message.PeerPingRequest;
import io.millrace.protocol.message.PeerPingResponse;
import io.millrace.protocol.message.PeerProofRequest;
import io.millrace.protocol.message.PeerProofResponse;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.ProduceResponse;
import io.millrace.protocol.message.QueueAlterRequest;
import io.millrace.protocol.message.QueueCreateRequest;
import io.millrace.protocol.message.QueueCreateResponse;
import io.millrace.protocol.message.QueueDeleteRequest;
import io.millrace.protocol.message.QueueDescribeRequest;
import io.millrace.protocol.message.QueueDescribeResponse;
import io.millrace.protocol.message.QueueListRequest;
import io.millrace.protocol.message.QueueListResponse;
import io.millrace.protocol.message.QueuePurgeRequest;
import io.millrace.protocol.message.QueuePurgeResponse;
import io.millrace.protocol.message.QueueReceiveRequest;
import io.millrace.protocol.message.QueueReceiveResponse;
import io.millrace.protocol.message.QueueResetRequest;
import io.millrace.protocol.message.QueueResolveRequest;
import io.millrace.protocol.message.QueueResolveResponse;
import io.millrace.protocol.message.QueueSettleRequest;
import io.millrace.protocol.message.QueueSettleResponse;
import io.millrace.protocol.message.QueueWhereRequest;
import io.millrace.protocol.message.QueueWhereResponse;
import io.millrace.protocol.message.RaftHeader;
import io.millrace.protocol.message.RaftResponseHeader;
import io.millrace.protocol.message.ReassignRequest;
import io.millrace.protocol.message.ReassignResponse;
import io.millrace.protocol.message.RebuildReplicaRequest;
import io.millrace.protocol.message.RebuildReplicaResponse;
import io.millrace.protocol.message.RecoverGroupRequest;
import io.millrace.protocol.message.RecoverGroupResponse;
import io.millrace.protocol.message.RelayRequest;
import io.millrace.protocol.message.ReplicaCheckpointRequest;
import io.millrace.protocol.message.ReplicaCheckpointResponse;
import io.millrace.protocol.message.ReplicaFetchRequest;
import io.millrace.protocol.message.ReplicaFetchResponse;
import io.millrace.protocol.message.ReplicaStateRequest;
import io.millrace.protocol.message.ReplicaStateResponse;
import io.millrace.protocol.message.RestoreRequest;
import io.millrace.protocol.message.TransactionAbortRequest;
import io.millrace.protocol.message.TransactionEndRequest;
import io.millrace.protocol.message.TransactionEnlistRequest;
import io.millrace.protocol.message.TransactionEnlistResponse;
import io.millrace.protocol.message.TransactionEpochResponse;
import io.millrace.protocol.message.TransactionInitRequest;
import io.millrace.protocol.message.TransactionListRequest;
import io.millrace.protocol.message.TransactionListResponse;
import io.millrace.protocol.message.TransactionMarkerRequest;
import io.millrace.protocol.message.TransactionMarkerResponse;
import io.millrace.protocol.message.TransferLeaderRequest;
import io.millrace.protocol.message.TransferLeaderResponse;
import io.millrace.protocol.message.UserAlterRequest;
import io.millrace.protocol.message.UserAlterResponse;
import io.millrace.protocol.message.UserListRequest;
import io.millrace.protocol.message.UserListResponse;
import org.jspecify.annotations.Nullable;

/**
 * The request kinds and their header types. Clients use codes below 100, and brokers use the rest.
 * Codes are never reused.
 */
public enum ApiKind {
  HELLO(1, HelloRequest.parser(), HelloResponse.parser()),
  METADATA(2, MetadataRequest.parser(), MetadataResponse.parser()),
  PRODUCE(3, ProduceRequest.parser(), ProduceResponse.parser()),
  FETCH(4, FetchRequest.parser(), FetchResponse.parser()),
  LIST_OFFSETS(5, ListOffsetsRequest.parser(), ListOffsetsResponse.parser()),
  INIT_PRODUCER_ID(6, InitProducerIdRequest.parser(), InitProducerIdResponse.parser()),
  CREATE_TOPIC(7, CreateTopicRequest.parser(), CreateTopicResponse.parser()),
  DELETE_TOPIC(8, DeleteTopicRequest.parser(), DeleteTopicResponse.parser()),
  BROKER_STATUS(9, BrokerStatusRequest.parser(), BrokerStatusResponse.parser()),
  NETWORK_FAULTS(10, NetworkFaultsRequest.parser(), NetworkFaultsResponse.parser()),
  DELETE_RECORDS(11, DeleteRecordsRequest.parser(), DeleteRecordsResponse.parser()),
  ALTER_TOPIC(12, AlterTopicRequest.parser(), AlterTopicResponse.parser()),
  CLIENT_LIST(13, ClientListRequest.parser(), ClientListResponse.parser()),
  LOG_LEVEL(14, LogLevelRequest.parser(), LogLevelResponse.parser()),
  GROUP_HEARTBEAT(20, GroupHeartbeatRequest.parser(), GroupHeartbeatResponse.parser()),
  CLAIM(21, ClaimRequest.parser(), ClaimResponse.parser()),
  COMMIT(22, CommitRequest.parser(), CommitResponse.parser()),
  OFFSET_FETCH(23, OffsetFetchRequest.parser(), OffsetFetchResponse.parser()),
  GROUP_LIST(24, GroupListRequest.parser(), GroupListResponse.parser()),
  GROUP_DESCRIBE(25, GroupDescribeRequest.parser(), GroupDescribeResponse.parser()),
  GROUP_DELETE(26, GroupDeleteRequest.parser(), GroupDeleteResponse.parser()),
  GROUP_RESET(27, GroupResetRequest.parser(), BareResponse.parser()),
  GROUP_ERASE(28, GroupEraseRequest.parser(), GroupEraseResponse.parser()),
  QUEUE_ALTER(29, QueueAlterRequest.parser(), BareResponse.parser()),
  QUEUE_CREATE(30, QueueCreateRequest.parser(), QueueCreateResponse.parser()),
  QUEUE_DELETE(31, QueueDeleteRequest.parser(), BareResponse.parser()),
  QUEUE_LIST(32, QueueListRequest.parser(), QueueListResponse.parser()),
  QUEUE_RECEIVE(33, QueueReceiveRequest.parser(), QueueReceiveResponse.parser()),
  QUEUE_SETTLE(34, QueueSettleRequest.parser(), QueueSettleResponse.parser()),
  QUEUE_DESCRIBE(35, QueueDescribeRequest.parser(), QueueDescribeResponse.parser()),
  QUEUE_WHERE(36, QueueWhereRequest.parser(), QueueWhereResponse.parser()),
  QUEUE_PURGE(37, QueuePurgeRequest.parser(), QueuePurgeResponse.parser()),
  QUEUE_RESOLVE(38, QueueResolveRequest.parser(), QueueResolveResponse.parser()),
  QUEUE_RESET(39, QueueResetRequest.parser(), BareResponse.parser()),
  REASSIGN(40, ReassignRequest.parser(), ReassignResponse.parser()),
  DECOMMISSION(41, DecommissionRequest.parser(), DecommissionResponse.parser()),
  REBUILD_REPLICA(42, RebuildReplicaRequest.parser(), RebuildReplicaResponse.parser()),
  RECOVER_GROUP(43, RecoverGroupRequest.parser(), RecoverGroupResponse.parser()),
  PARTITION_DIGESTS(44, PartitionDigestsRequest.parser(), PartitionDigestsResponse.parser()),
  PARTITION_SALVAGE(45, PartitionSalvageRequest.parser(), PartitionSalvageResponse.parser()),
  DEMOTE(46, DemoteRequest.parser(), BareResponse.parser()),
  AUTHENTICATE(50, AuthenticateRequest.parser(), AuthenticateResponse.parser()),
  USER_ALTER(51, UserAlterRequest.parser(), UserAlterResponse.parser()),
  USER_LIST(52, UserListRequest.parser(), UserListResponse.parser()),
  TRANSACTION_INIT(60, TransactionInitRequest.parser(), TransactionEpochResponse.parser()),
  TRANSACTION_END(61, TransactionEndRequest.parser(), TransactionEpochResponse.parser()),
  TRANSACTION_LIST(62, TransactionListRequest.parser(), TransactionListResponse.parser()),
  TRANSACTION_ABORT(63, TransactionAbortRequest.parser(), BareResponse.parser()),

  BACKUP(70, BackupRequest.parser(), BareResponse.parser()),
  RESTORE(71, RestoreRequest.parser(), BareResponse.parser()),

  PEER_HELLO(100, PeerHelloRequest.parser(), PeerHelloResponse.parser()),
  RAFT(101, RaftHeader.parser(), RaftResponseHeader.parser()),
  METADATA_COMMAND(102, MetadataCommandHeader.parser(), MetadataCommandResponse.parser()),
  LEADER_ANNOUNCEMENT(103, LeaderAnnouncement.parser(), LeaderAnnouncementResponse.parser()),
  TRANSFER_LEADER(104, TransferLeaderRequest.parser(), TransferLeaderResponse.parser()),
  PEER_PING(105, PeerPingRequest.parser(), PeerPingResponse.parser()),
  REPLICA_STATE(106, ReplicaStateRequest.parser(), ReplicaStateResponse.parser()),
  REPLICA_FETCH(107, ReplicaFetchRequest.parser(), ReplicaFetchResponse.parser()),
  REPLICA_CHECKPOINT(108, ReplicaCheckpointRequest.parser(), ReplicaCheckpointResponse.parser()),
  PEER_PROOF(110, PeerProofRequest.parser(), PeerProofResponse.parser()),
  DEAD_LETTER(111, DeadLetterRequest.parser(), DeadLetterResponse.parser()),
  BARRIER_PROGRESS(115, BarrierProgressRequest.parser(), BarrierProgressResponse.parser()),
  TRANSACTION_ENLIST(116, TransactionEnlistRequest.parser(), TransactionEnlistResponse.parser()),
  TRANSACTION_MARKER(117, TransactionMarkerRequest.parser(), TransactionMarkerResponse.parser()),
  RELAY(118, RelayRequest.parser(), BareResponse.parser()),
  GROUP_REGISTER(119, GroupRegisterRequest.parser(), BareResponse.parser());

  private static final ApiKind[] BY_CODE = new ApiKind[128];

  static {
    for (ApiKind kind : values()) {
      BY_CODE[kind.code] = kind;
    }
  }

  private final int code;
  private final Parser<? extends Message> request;
  private final Parser<? extends Message> response;

  ApiKind(int code, Parser<? extends Message> request, Parser<? extends Message> response) {
    this.code = code;
    this.request = request;
    this.response = response;
  }

  public int code() {
    return code;
  }

  public Parser<? extends Message> request() {
    return request;
  }

  public Parser<? extends Message> response() {
    return response;
  }

  /** Returns the kind with this code, or null. */
  public static @Nullable ApiKind of(int code) {
    return code >= 0 && code < BY_CODE.length ? BY_CODE[code] : null;
  }
}
