package io.millrace.broker.replica.repair;

import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.RateThrottler;
import io.millrace.broker.raft.storage.HardStateStore;
import java.util.Collection;
import java.util.function.Function;
import java.util.function.Predicate;

/**
 * The services shared by all repairs on a broker.
 *
 * @param throttler limits the combined I/O of all repairs
 * @param rebooted whether the machine has rebooted since the broker last ran
 * @param locator returns the brokers assigned to a Raft group, or nothing if they are unknown
 * @param isAssignmentCurrent whether the locator's result for a Raft group includes every change
 *     that was made before this broker started
 */
public record RepairContext(
    Disk disk,
    HardStateStore hardState,
    DiskSpace diskSpace,
    RateThrottler throttler,
    boolean rebooted,
    Function<String, Collection<Integer>> locator,
    Predicate<String> isAssignmentCurrent) {}
