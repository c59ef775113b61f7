package io.millrace.broker.partition;

import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.EventLog;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.common.SharedBudget;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.common.NoExtension;
import io.millrace.broker.partition.common.PartitionEnvironment;
import io.millrace.broker.partition.common.PartitionExtension;
import io.millrace.broker.partition.common.PartitionMetrics;
import io.millrace.broker.partition.state.ProducerOwners;
import io.millrace.broker.time.ClusterClock;
import io.millrace.protocol.batch.ControlType;
import io.millrace.simulation.platform.SimulatedDisk;
import java.nio.file.Path;
import java.util.Map;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/** Creates partition environments with ample disk space. */
public final class TestEnvironments {

  private TestEnvironments() {}

  /** Returns an environment that runs scheduled tasks at once. */
  public static PartitionEnvironment of(
      ClusterClock clock,
      ByteBudget appendBudget,
      PartitionMetrics metrics,
      Consumer<String> onFatal) {
    return of(clock, appendBudget, metrics, onFatal, (millis, task) -> task.run());
  }

  public static PartitionEnvironment of(
      ClusterClock clock,
      ByteBudget appendBudget,
      PartitionMetrics metrics,
      Consumer<String> onFatal,
      BiConsumer<Long, Runnable> onSchedule) {
    Scheduler scheduler =
        new Scheduler() {
          @Override
          public long nowMillis() {
            return clock.clusterMillis();
          }

          @Override
          public Scheduled schedule(long delayMillis, Runnable task) {
            onSchedule.accept(delayMillis, task);
            return () -> {};
          }
        };
    DiskSpace space =
        new DiskSpace(new SimulatedDisk(1), Path.of("/"), new DiskSpace.Limits(1, 1, 0));
    return new PartitionEnvironment(
        clock,
        scheduler,
        space,
        appendBudget,
        new SharedBudget(64 << 20, 0),
        new Quota(Limit.OFFSET_MEMORY, 64 << 20),
        new Quota(Limit.PRODUCER_MEMORY, 64 << 20),
        () -> ProducerOwners.TOPICS,
        metrics,
        new EventLog(System::currentTimeMillis),
        new FatalErrorHandler(onFatal));
  }

  public static Map<ControlType, PartitionExtension> modules(Partition partition) {
    return Map.of(
        ControlType.QUEUE,
        new NoExtension(() -> {}),
        ControlType.TRANSACTION,
        new FakeTransactions());
  }
}
