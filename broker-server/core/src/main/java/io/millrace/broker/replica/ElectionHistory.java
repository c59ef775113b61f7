package io.millrace.broker.replica;

import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteResponse;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.jraft.PeerIds;
import io.millrace.jraft.NodeHooks;
import io.millrace.protocol.message.ElectionStep;
import io.millrace.protocol.message.ElectionStep.Kind;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Objects;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Remembers what a replica did in its latest elections, so that the console can show it. Raft never
 * reads it. Thread-safe, and {@link #add} may be called under the node lock.
 */
public final class ElectionHistory {

  static final int MAX_STEPS = 32;

  @GuardedBy("this")
  private final Deque<ElectionStep> steps = new ArrayDeque<>();

  private final LongSupplier wallMillis;

  ElectionHistory(LongSupplier wallMillis) {
    this.wallMillis = wallMillis;
  }

  void campaigned(RequestVoteRequest request) {
    add(request.getPreVote() ? Kind.ASKED_PRE_VOTES : Kind.ASKED_VOTES, request.getTerm(), 0, "");
  }

  void voteAnswered(Replica voter, RequestVoteRequest request, RequestVoteResponse response) {
    Kind kind = request.getPreVote() ? Kind.ANSWERED_PRE_VOTE : Kind.ANSWERED_VOTE;
    int candidate = PeerIds.brokerOf(PeerIds.parse(request.getServerId()));
    add(kind, request.getTerm(), candidate, response.getGranted() ? "" : whyNot(voter, request));
  }

  /** JRaft gives no reason for a rejection, so this names a rule that forbids the vote. */
  private static String whyNot(Replica voter, RequestVoteRequest request) {
    LogId candidateLog = new LogId(request.getLastLogIndex(), request.getLastLogTerm());
    int votedFor = PeerIds.brokerOf(voter.metaStorage.getVotedFor());
    if (voter.term() > request.getTerm()) {
      return "it is already in term " + voter.term();
    } else if (NodeHooks.lastLogId(voter.node).compareTo(candidateLog) > 0) {
      return "its own log is more up to date";
    } else if (!request.getPreVote() && votedFor != 0) {
      return "it has already voted for broker " + votedFor;
    }
    int leader = voter.leader();
    return request.getPreVote() && leader != 0 ? "the leader is still broker " + leader : "unknown";
  }

  /**
   * Adds a step, unless it has already happened since the leader last changed. While it is denied,
   * a replica asks for the same pre-votes forever, which would evict the steps that explain why.
   */
  public synchronized void add(Kind kind, long term, int peer, @Nullable String reason) {
    var step = ElectionStep.newBuilder().setKind(kind).setTerm(term).setPeer(peer);
    step.setReason(Objects.requireNonNullElse(reason, "")); // A JRaft status may have no message.
    for (ElectionStep earlier : steps) {
      if (earlier.equals(step.setTimeMillis(earlier.getTimeMillis()).build())) {
        return;
      } else if (earlier.getKind().compareTo(Kind.STARTED_FOLLOWING) >= 0) {
        break;
      }
    }
    steps.addFirst(step.setTimeMillis(wallMillis.getAsLong()).build());
    if (steps.size() > MAX_STEPS) {
      steps.removeLast();
    }
  }

  /** Returns the steps, newest first. */
  public synchronized List<ElectionStep> steps() {
    return List.copyOf(steps);
  }
}
