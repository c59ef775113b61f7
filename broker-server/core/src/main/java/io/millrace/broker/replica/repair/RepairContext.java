package io.millrace.broker.replica.repair;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.RateThrottler;
import io.millrace.broker.raft.storage.HardStateStore;

/**
 * The services shared by all repairs on a broker.
 *
 * @param throttler limits the combined I/O of all repairs
 * @param cacheLost whether the last run has crashed, and its unsynced bytes may be lost
 */
public record RepairContext(
    Disk disk,
    HardStateStore hardState,
    DiskSpace diskSpace,
    RateThrottler throttler,
    boolean cacheLost) {}
