package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import io.millrace.protocol.message.PeerChannel;

/**
 * The kinds of Raft request that share a frame. Requests keep their order within a lane. Raft
 * tolerates one lane overtaking another.
 */
enum Lane {
  /** Votes, pre-votes and TimeoutNow. Handling one may block on an fsync. */
  ELECTIONS,
  /** The only lane on the data connection, so that bulk data delays no other. */
  ENTRIES,
  /** The requests with which a leader finds out where a follower's log ends. */
  PROBES,

  /** The periodic heartbeats, for which nobody waits. */
  HEARTBEATS,

  /**
   * The heartbeats that confirm a leader for a read, or announce a commit. They look like the
   * others, so {@link #of} never returns this lane.
   */
  CONFIRMATIONS;

  /** Uses JRaft's definition: a heartbeat has no data field, whereas a probe has an empty one. */
  static Lane of(Object request) {
    if (request instanceof AppendEntriesRequest append) {
      if (append.getEntriesCount() > 0) {
        return ENTRIES;
      }
      return append.hasData() ? PROBES : HEARTBEATS;
    }
    return request instanceof InstallSnapshotRequest ? PROBES : ELECTIONS;
  }

  PeerChannel channel() {
    return this == ENTRIES ? PeerChannel.PEER_DATA : PeerChannel.PEER_CONTROL;
  }

  /** Returns how many messages one task handles in a row. That many can wait for a busy group. */
  int messagesPerTask() {
    return this == HEARTBEATS || this == CONFIRMATIONS ? 16 : 1;
  }
}
