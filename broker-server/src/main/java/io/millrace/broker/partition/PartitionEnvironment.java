package io.millrace.broker.partition;

import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.peer.ClusterClock;
import java.util.function.Function;

/**
 * The services and budgets that all partitions of a broker share.
 *
 * @param clock used for the leader's decisions, never when applying entries
 * @param appendBudget heap for batches that are not yet both applied and written locally
 * @param groupBudget heap for the offsets of consumer groups. When it is exhausted, leaders reject
 *     new groups and drop the ranges from commits. That causes redelivery, but no loss.
 */
public record PartitionEnvironment(
    ClusterClock clock,
    Scheduler scheduler,
    DiskSpace diskSpace,
    ByteBudget appendBudget,
    ByteBudget groupBudget,
    PartitionMetrics metrics,
    EventLog events,
    FatalErrorHandler fatalErrorHandler,
    Function<Partition, PartitionExtension> extensions) {

  /** Returns a group budget of an eighth of the heap, but at most 256 MiB. */
  public static ByteBudget defaultGroupBudget() {
    return new ByteBudget(Math.min(Runtime.getRuntime().maxMemory() / 8, 256L << 20));
  }
}
