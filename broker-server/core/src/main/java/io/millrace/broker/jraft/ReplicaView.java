package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.peer.LagMonitor;
import io.millrace.broker.replica.RaftNode;
import io.millrace.jraft.NodeHooks;
import io.millrace.jraft.RaftTimers;
import io.millrace.protocol.message.ElectionStep.Kind;

/**
 * A running replica as the transport and the timers see it. They ask it about the log, and tell it
 * about the requests that they pass to JRaft. Thread-safe.
 */
final class ReplicaView
    implements AppendEntriesGuard.Applied,
        InstallSnapshotGuard.Log,
        RaftRequestHandler.Observer,
        RaftTimers.Campaigns {

  final JRaftNode node;
  final RaftNode.Parts parts;
  final RaftNode.Listener listener;
  final PartitionLog log;
  private final LagMonitor.ReplicaLag lag;

  ReplicaView(JRaftNode node, PartitionLog log, RaftNode.Parts parts, RaftNode.Listener listener) {
    this.node = node;
    this.parts = parts;
    this.listener = listener;
    this.log = log;
    this.lag = node.context.network().lag().newReplica();
  }

  @Override
  public boolean has(long index, long term) {
    // Only committed entries are removed from the start of the log.
    return index < log.firstIndex() || log.termAt(index) == term;
  }

  @Override
  public void tooFarBehind(String reason) {
    parts.failure().tooFarBehind(reason);
  }

  @Override
  public long appliedIndex() {
    return node.impl.getLastAppliedLogIndex();
  }

  @Override
  public long termAt(long index) {
    return log.termAt(index);
  }

  @Override
  public long newestTermAt(long index) {
    return NodeHooks.termAt(node.impl, index);
  }

  @Override
  public long currentTerm() {
    return node.term();
  }

  @Override
  public void requireFsyncUpTo(long index) {
    log.requireFsyncUpTo(index);
  }

  @Override
  public void commitIndexReceived(int leader, long commitIndex) {
    lag.observe(leader, log.lastIndex(), commitIndex);
  }

  @Override
  public void caughtUp() {
    listener.caughtUp();
  }

  /** The metadata group is left out, because a returning broker itself makes it busy. */
  @Override
  public void acknowledged(long startNanos) {
    if (!parts.readOnFollowers()) {
      node.context.catchUpRate().acknowledged(startNanos);
    }
  }

  @Override
  public void began() {
    parts.electionPolicy().campaignBegan();
  }

  @Override
  public long voteTimeoutMillis() {
    return parts.electionPolicy().voteTimeoutMillis();
  }

  @Override
  public void voteRequested(int candidate, RequestVoteRequest request) {
    if (request.getPreVote()) {
      node.quiescentFollowers.campaigned(request.getGroupId());
      parts.electionPolicy().preVoteRequested(candidate, request.getTerm());
    } else {
      parts.electionPolicy().voteRequested(candidate, request.getTerm());
    }
  }

  @Override
  public void voteAnswered(int candidate, RequestVoteRequest request, boolean granted) {
    Kind kind = request.getPreVote() ? Kind.ANSWERED_PRE_VOTE : Kind.ANSWERED_VOTE;
    parts.elections().add(kind, request.getTerm(), candidate, granted ? "" : whyNot(request));
  }

  /** JRaft gives no reason for a rejection, so this names a rule that forbids the vote. */
  private String whyNot(RequestVoteRequest request) {
    LogId candidateLog = new LogId(request.getLastLogIndex(), request.getLastLogTerm());
    int votedFor = PeerIds.brokerOf(node.hardState.getVotedFor());
    if (node.term() > request.getTerm()) {
      return "it is already in term " + node.term();
    } else if (NodeHooks.lastLogId(node.impl).compareTo(candidateLog) > 0) {
      return "its own log is more up to date";
    } else if (!request.getPreVote() && votedFor != 0) {
      return "it has already voted for broker " + votedFor;
    }
    int leader = parts.leader().getAsInt();
    return request.getPreVote() && leader != 0 ? "the leader is still broker " + leader : "unknown";
  }
}
