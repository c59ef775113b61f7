package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.option.ApplyTaskMode;
import com.alipay.sofa.jraft.option.RaftOptions;
import com.alipay.sofa.jraft.option.ReadOnlyOption;
import io.millrace.broker.raft.RaftSettings;
import io.millrace.broker.raft.election.ElectionPolicy;
import io.millrace.broker.raft.flow.SendBudget;

/**
 * Sets every JRaft option explicitly and documents the choice. A test fails if a JRaft upgrade adds
 * an option that is not set here.
 */
final class NodeOptionsFactory {

  private static final int MIB = 1024 * 1024;

  private NodeOptionsFactory() {}

  /** Sets the options common to all groups. The caller adds storage, state machine and members. */
  static void apply(RaftNodeOptions options, RaftSettings settings) {
    options.setElectionTimeoutMs(settings.electionTimeoutMillis());
    // Priority decay would delay failover. Leaders are balanced by leadership transfer instead.
    options.setElectionPriority(-1);
    options.setDecayPriorityGap(10);
    // No read relies on this lease. ElectionPolicy extends both timeouts while the brokers are up.
    options.setLeaderLeaseTimeRatio(ElectionPolicy.STEP_DOWN_PERCENT);
    // Periodic JRaft snapshots would truncate its view of the log. Checkpointer replaces them.
    options.setSnapshotIntervalSecs(0);
    options.setSnapshotLogIndexMargin(0);
    options.setSnapshotTempUri(null);
    options.setSnapshotThrottle(null);
    options.setFilterBeforeCopyRemote(false);
    // Measured in entries; each entry is a whole record batch.
    options.setCatchupMargin(20);
    options.setDisableCli(true);
    options.setEnableMetrics(false);
    // RaftTimers uses one timer for all groups, regardless of these options.
    options.setSharedTimerPool(true);
    options.setSharedElectionTimer(true);
    options.setSharedVoteTimer(true);
    options.setSharedStepDownTimer(true);
    options.setSharedSnapshotTimer(true);
    options.setTimerPoolSize(4);
    // Unused: the broker runs no JRaft RPC server.
    options.setCliRpcThreadPoolSize(1);
    options.setRaftRpcThreadPoolSize(1);
    // PeerRpcClient bypasses this pool, so it never starts a thread.
    options.setRpcProcessorThreadPoolSize(1);
    options.setEnableRpcChecksum(false);
    options.setEnableBoltReconnect(false);
    options.setRpcConnectTimeoutMs(300);
    // For probes. A request with entries has no timeout; see ProgressMonitor.
    options.setRpcDefaultTimeout(5000);
    // The request carries no data. If it is lost, the follower gets no entries until it times out.
    options.setRpcInstallSnapshotTimeout(options.getRpcDefaultTimeout());
    options.setMetricRegistry(null);
    // Never block the caller. Admission control keeps the ring buffer from filling.
    options.setApplyTaskMode(ApplyTaskMode.NonBlocking);
    // Unused: PeerRpcClient chooses the executor for responses.
    options.setAppendEntriesExecutors(null);
    options.setRaftOptions(raftOptions());
  }

  private static RaftOptions raftOptions() {
    RaftOptions raft = new RaftOptions();
    // Unused: JRaft never copies snapshots.
    raft.setMaxByteCountPerRpc(128 * 1024);
    raft.setFileCheckHole(false);
    raft.setMaxEntriesSize(256);
    // A request may exceed this by one batch.
    raft.setMaxBodySize(SendBudget.REQUEST_BYTES);
    // Lets appends queued during one fsync share the next. The default of 256 KiB is too small.
    raft.setMaxAppendBufferSize(8 * MIB);
    raft.setMaxElectionDelayMs(ElectionPolicy.NORMAL_JITTER_MILLIS);
    // The append budget bounds memory. A limit here could reject a batch but accept its successor.
    raft.setMaxLogsInMemoryBytes(-1);
    raft.setElectionHeartbeatFactor(RaftSettings.HEARTBEAT_FACTOR);
    raft.setApplyBatch(32);
    // Only JRaft's built-in storage reads these. The log follows the topic's fsync policy, and hard
    // state is always fsynced.
    raft.setSync(true);
    raft.setSyncMeta(true);
    raft.setOpenStatistics(false);
    raft.setReplicatorPipeline(true);
    // For each follower. SendBudget limits the bytes of all groups together.
    raft.setMaxReplicatorInflightMsgs(16);
    // Partition limits in-flight entries to half of this size.
    raft.setDisruptorBufferSize(1024);
    // Unused by the patched ring buffer.
    raft.setDisruptorPublishEventWaitTimeoutSecs(60);
    // Batches have their own CRC. JRaft's would cover header fields that each replica rewrites.
    raft.setEnableLogEntryChecksum(false);
    raft.setReadOnlyOptions(ReadOnlyOption.ReadOnlySafe);
    raft.setMaxReadIndexLag(-1);
    raft.setStepDownWhenVoteTimedout(true);
    raft.setStartupOldStorage(false);
    return raft;
  }
}
