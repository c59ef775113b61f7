package io.millrace.broker.replica.lifecycle;

import static org.awaitility.Awaitility.await;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.broker.admin.LocalRaftGroups;
import io.millrace.broker.api.SoloRaft;
import io.millrace.broker.cluster.LeaderDirectory;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.TestEnvironments;
import io.millrace.broker.partition.common.PartitionId;
import io.millrace.broker.partition.common.PartitionMetrics;
import io.millrace.broker.partition.common.PartitionSettings;
import io.millrace.broker.time.ClusterClock;
import java.nio.file.Path;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LocalRaftGroupsTest {

  private static final PartitionId ID = new PartitionId(new UUID(1, 2), 0, "orders");

  @TempDir Path directory;

  /** Without the extra entry, a membership change in an idle group can stall forever. */
  @Test
  void appendNoOpReachesThePartition() throws Exception {
    Map<RaftGroupId, Partition> serving = new ConcurrentHashMap<>();
    PartitionFactory machines =
        new PartitionFactory(
            new RaftGroupId(ID.topicId(), ID.partition()),
            (group, log) ->
                new Partition(
                    ID,
                    PartitionSettings.of(1 << 20, 0),
                    TestEnvironments.of(
                        ClusterClock.ofSystem(() -> 0),
                        new ByteBudget(1 << 20),
                        new PartitionMetrics(new SimpleMeterRegistry()),
                        what -> {
                          throw new AssertionError(what);
                        }),
                    group,
                    log,
                    TestEnvironments::modules),
            new LeaderDirectory(1),
            serving,
            () -> {});
    LocalRaftGroups groups =
        new LocalRaftGroups(
            1,
            null,
            (topicId, partition) -> serving.get(new RaftGroupId(topicId, partition)),
            null,
            null,
            broker -> true);
    try (PartitionLog log =
            PartitionLog.open(
                new LocalDisk(),
                directory.resolve("log"),
                new LogIdentity("shop", ID.topicId(), ID.partition()),
                new LogConfig(FsyncPolicy.OS, 1_000, LogConfig.DEFAULT_SEGMENT_BYTES),
                RecoveryHint.NONE,
                LogFixtures.NO_LISTENER);
        SoloRaft raft = new SoloRaft(log)) {
      raft.lead(machines.create(raft, log));
      groups.appendNoOp(new RaftGroupId(ID.topicId(), ID.partition()));
      await().until(() -> log.lastIndex() > 0);
    }
  }
}
