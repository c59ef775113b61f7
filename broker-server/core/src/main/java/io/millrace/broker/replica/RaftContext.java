package io.millrace.broker.replica;

import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskLane;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.peer.PeerNetwork;
import io.millrace.broker.raft.RaftSettings;
import io.millrace.broker.raft.flow.CatchUpRate;
import io.millrace.broker.raft.flow.SendBudgets;
import io.millrace.broker.raft.storage.HardStateStore;

/**
 * The services shared by all replicas of a broker.
 *
 * @param catchUpRate the limit shared by all lagging followers of this broker's leaders
 * @param cacheLost whether the last run has crashed, and its unsynced bytes may be lost
 */
public record RaftContext(
    BrokerExecutors executors,
    Scheduler scheduler,
    Disk disk,
    HardStateStore hardState,
    PeerNetwork network,
    RaftNode.Factory nodes,
    RaftSettings settings,
    DiskSpace diskSpace,
    DiskLane diskLane,
    SendBudgets sendBudgets,
    CatchUpRate catchUpRate,
    boolean cacheLost) {}
