package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.ErrorResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.TimeoutNowRequest;
import com.google.protobuf.Message;

/** Creates and inspects JRaft's messages. */
final class RaftMessages {

  private RaftMessages() {}

  /** Returns the Raft group that a request is for, or an empty string if it is not a request. */
  static String groupOf(Message message) {
    return switch (RaftMessageType.of(message)) {
      case APPEND_ENTRIES -> ((AppendEntriesRequest) message).getGroupId();
      case REQUEST_VOTE -> ((RequestVoteRequest) message).getGroupId();
      case TIMEOUT_NOW -> ((TimeoutNowRequest) message).getGroupId();
      case INSTALL_SNAPSHOT -> ((InstallSnapshotRequest) message).getGroupId();
      default -> "";
    };
  }

  static ErrorResponse error(RaftError error, String text) {
    return ErrorResponse.newBuilder().setErrorCode(error.getNumber()).setErrorMsg(text).build();
  }

  static ErrorResponse unknownGroup(String group) {
    return error(RaftError.ENOENT, "group " + group + " does not run on this broker");
  }
}
