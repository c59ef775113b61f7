package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.ErrorResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.InstallSnapshotResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteResponse;
import com.alipay.sofa.jraft.rpc.RpcRequests.TimeoutNowRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.TimeoutNowResponse;
import com.google.protobuf.Message;
import org.jspecify.annotations.Nullable;

/**
 * The Raft messages that brokers exchange. JRaft's CLI and file services are deliberately
 * unreachable.
 */
public enum RaftMessageType {
  /** Votes and pre-votes. */
  REQUEST_VOTE(1, RequestVoteRequest.getDefaultInstance()),
  /** Entries, probes and heartbeats. */
  APPEND_ENTRIES(2, AppendEntriesRequest.getDefaultInstance()),
  TIMEOUT_NOW(3, TimeoutNowRequest.getDefaultInstance()),
  /** Only tells a follower that it must resync. No snapshot is transferred. */
  INSTALL_SNAPSHOT(5, InstallSnapshotRequest.getDefaultInstance()),
  REQUEST_VOTE_RESPONSE(101, RequestVoteResponse.getDefaultInstance()),
  APPEND_ENTRIES_RESPONSE(102, AppendEntriesResponse.getDefaultInstance()),
  TIMEOUT_NOW_RESPONSE(103, TimeoutNowResponse.getDefaultInstance()),
  INSTALL_SNAPSHOT_RESPONSE(105, InstallSnapshotResponse.getDefaultInstance()),
  ERROR_RESPONSE(199, ErrorResponse.getDefaultInstance());

  private static final RaftMessageType[] VALUES = values();

  private final int code;
  private final Message prototype;

  RaftMessageType(int code, Message prototype) {
    this.code = code;
    this.prototype = prototype;
  }

  public int code() {
    return code;
  }

  Message prototype() {
    return prototype;
  }

  /** Returns the type with this code, or null. */
  public static @Nullable RaftMessageType of(int code) {
    for (RaftMessageType type : VALUES) {
      if (type.code == code) {
        return type;
      }
    }
    return null;
  }

  /** Returns the type of a message, which must be supported. */
  static RaftMessageType of(Object message) {
    for (RaftMessageType type : VALUES) {
      if (type.prototype.getClass() == message.getClass()) {
        return type;
      }
    }
    throw new IllegalArgumentException(message.getClass() + " is not a supported Raft message");
  }
}
