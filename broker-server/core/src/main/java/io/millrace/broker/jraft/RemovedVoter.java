package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.entity.LogId;
import com.alipay.sofa.jraft.rpc.RpcRequests.RequestVoteRequest;
import io.millrace.broker.raft.message.ConfigurationAt;
import io.millrace.broker.raft.message.GroupConfiguration;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import java.util.function.LongUnaryOperator;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Relaxes the comparison of logs for a voter that has been removed. Such a replica votes for a
 * candidate with a shorter log, if that log reaches the joint configuration.
 *
 * <p>Raft expects a removed replica to campaign itself until its removal is committed (Raft
 * dissertation, section 4.2.2). In JRaft it never campaigns, so its log would block every election:
 *
 * <pre>
 * replica 1, the leader                         replicas 2 and 3
 * entry 8: from {1, 2, 3} to {1}          -&gt;    store entry 8, which is committed
 * entry 9: {1}                            -&gt;    store entry 9, and never campaign again
 * crashes before it has stored entry 9
 * restarts, and needs a vote from 2 or 3  -&gt;    reject it, because their logs are longer
 * </pre>
 *
 * <p>No committed entry can be lost. Entry 8 is committed, so every log that is at least as up to
 * date contains it. The candidate therefore needs a majority of the new voters too (Raft section
 * 6), and each later entry was committed by such a majority.
 *
 * <p>Threading: call it while the replica handles no other request.
 *
 * @param self this replica's name in a configuration
 * @param lastEntry includes the entries that are not written yet
 * @param writtenTermAt returns the term of a written entry, or 0
 */
record RemovedVoter(
    String self,
    ConfigurationHistory configurations,
    Supplier<LogId> lastEntry,
    LongUnaryOperator writtenTermAt) {

  /** Returns a request that claims this replica's log if the rule applies, or else the same one. */
  RequestVoteRequest adjust(RequestVoteRequest request) {
    LogId own = lastEntry.get();
    // An entry that is not written yet may add this replica again.
    boolean isWritten = writtenTermAt.applyAsLong(own.getIndex()) == own.getTerm();
    LogId joint = isWritten ? jointEntryOfRemoval() : null;
    LogId candidate = new LogId(request.getLastLogIndex(), request.getLastLogTerm());
    if (joint == null || candidate.compareTo(joint) < 0 || candidate.compareTo(own) >= 0) {
      return request;
    }
    return request.toBuilder()
        .setLastLogIndex(own.getIndex())
        .setLastLogTerm(own.getTerm())
        .build();
  }

  /** Returns null unless the latest configuration ends a joint one, and removes this replica. */
  private @Nullable LogId jointEntryOfRemoval() {
    ConfigurationAt latest = configurations.newest();
    if (latest == null || isVoterIn(latest.getConfiguration())) {
      return null;
    }
    ConfigurationAt previous = configurations.before(latest.getIndex());
    return previous != null && previous.getConfiguration().getOldPeersList().contains(self)
        ? new LogId(previous.getIndex(), previous.getTerm())
        : null;
  }

  private boolean isVoterIn(GroupConfiguration configuration) {
    return configuration.getPeersList().contains(self)
        || configuration.getOldPeersList().contains(self);
  }
}
