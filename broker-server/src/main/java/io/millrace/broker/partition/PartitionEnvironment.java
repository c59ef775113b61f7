package io.millrace.broker.partition;

import io.millrace.broker.peer.ClusterClock;
import java.util.Objects;

/**
 * What all partitions of a broker share.
 *
 * @param clock of the leader's decisions; never used when applying
 * @param delays runs what waits a few milliseconds
 * @param groupBudget heap for the offsets of groups
 */
public record PartitionEnvironment(
    ClusterClock clock,
    AppendBudget appendBudget,
    PartitionCounters counters,
    FaultHandler faults,
    Delays delays,
    GroupBudget groupBudget) {

  /** Without delays, and with memory for groups as usual; for tests. */
  public PartitionEnvironment(
      ClusterClock clock,
      AppendBudget appendBudget,
      PartitionCounters counters,
      FaultHandler faults) {
    this(
        clock,
        appendBudget,
        counters,
        faults,
        (millis, task) -> task.run(),
        new GroupBudget(GroupBudget.DEFAULT_BYTES));
  }

  public PartitionEnvironment {
    Objects.requireNonNull(clock, "clock");
    Objects.requireNonNull(appendBudget, "appendBudget");
    Objects.requireNonNull(counters, "counters");
    Objects.requireNonNull(faults, "faults");
    Objects.requireNonNull(delays, "delays");
    Objects.requireNonNull(groupBudget, "groupBudget");
  }

  void fault(String what) {
    counters.increment(PartitionCounters.Counter.FAULTS);
    faults.fault(what);
  }
}
