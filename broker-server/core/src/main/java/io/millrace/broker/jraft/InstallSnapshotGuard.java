package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.rpc.RpcRequests.InstallSnapshotRequest;
import com.alipay.sofa.jraft.rpc.RpcRequests.InstallSnapshotResponse;
import io.millrace.broker.common.Mark;
import io.millrace.broker.common.Probe;

/**
 * Handles InstallSnapshot instead of JRaft, which would replace the log of a running node. Here the
 * replica stops and resyncs from another broker.
 *
 * <p>The leader repeats the request until it succeeds. After the resync it does, because the
 * follower then has the snapshot's last entry (Raft figure 13, rule 6).
 */
final class InstallSnapshotGuard {

  /** The state of the local replica. */
  public interface Log {
    /** Returns whether the log contains the entry or has already released it. */
    boolean has(long index, long term);

    long currentTerm();

    /** Starts a resync. */
    void tooFarBehind(String reason);
  }

  private final Log log;

  public InstallSnapshotGuard(Log log) {
    this.log = log;
  }

  InstallSnapshotResponse handle(InstallSnapshotRequest request) {
    long index = request.getMeta().getLastIncludedIndex();
    long term = log.currentTerm();
    boolean current = request.getTerm() >= term;
    boolean present = log.has(index, request.getMeta().getLastIncludedTerm());
    if (current && !present) {
      Probe.mark(Mark.TOO_FAR_BEHIND);
      log.tooFarBehind(
          "the leader no longer has the missing entries; its oldest checkpoint is at entry "
              + index);
    }
    return InstallSnapshotResponse.newBuilder()
        .setTerm(Math.max(term, request.getTerm()))
        .setSuccess(current && present)
        .build();
  }
}
