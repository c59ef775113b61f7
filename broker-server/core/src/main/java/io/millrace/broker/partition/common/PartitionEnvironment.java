package io.millrace.broker.partition.common;

import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.common.SharedBudget;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.state.ProducerOwners;
import io.millrace.broker.time.ClusterClock;
import java.util.function.Supplier;

/**
 * The services and budgets that all partitions of a broker share.
 *
 * @param clock used for the leader's decisions, never when applying entries
 * @param appendBudget heap for batches that are not yet both applied and written locally
 * @param commandBudget heap for claims and commits that wait for replication, shared among users
 * @param offsetMemory heap for the offsets of consumer groups, shared among users
 * @param producerMemory heap for the state of producers, shared among their owners
 */
public record PartitionEnvironment(
    ClusterClock clock,
    Scheduler scheduler,
    DiskSpace diskSpace,
    ByteBudget appendBudget,
    SharedBudget commandBudget,
    Quota offsetMemory,
    Quota producerMemory,
    Supplier<ProducerOwners> producerOwners,
    PartitionMetrics metrics,
    EventLog events,
    FatalErrorHandler fatalErrorHandler) {}
