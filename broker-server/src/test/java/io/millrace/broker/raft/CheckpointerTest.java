package io.millrace.broker.raft;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import io.millrace.broker.config.TestConfigs;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.SimulatedDisk;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogListener;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.TestBatches;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import java.io.IOException;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(30)
class CheckpointerTest {

  private static final Path DIRECTORY = Path.of("/data/t-0");

  private final SimulatedDisk disk = new SimulatedDisk(1);

  /** A blocked checkpoint stalls the state machine, so hung disk detection must see it. */
  @Test
  void reportsEveryFsyncAsDiskWait() throws IOException {
    PartitionLog log =
        PartitionLog.open(
            disk,
            DIRECTORY,
            new LogIdentity("c", new UUID(1, 2), 0),
            new LogConfig(FsyncPolicy.OS, 0, 1 << 20),
            RecoveryHint.NONE,
            LogListener.NONE);
    Checkpointer checkpointer =
        new Checkpointer(
            "g",
            log,
            CheckpointStore.open(disk, DIRECTORY),
            new ConfigurationHistory(),
            RaftSettings.from(TestConfigs.defaults()),
            0,
            new DiskSpace(disk, Path.of("/data"), new DiskSpace.Limits(1 << 20, 1 << 19, 1 << 18)),
            () -> ByteString.copyFromUtf8("state"),
            () -> 0,
            cause -> {
              throw new AssertionError(cause);
            });
    log.append(List.of(new BatchEntry(1, 1, TestBatches.records(1, 300, 1000, 1))));
    Map<String, Boolean> waits = new TreeMap<>();
    disk.beforeSync(
        path ->
            waits.put(path.toString().replaceAll(".*\\.", ""), log.pendingIo().longestNanos() > 0));
    checkpointer.shutdown(1, 1);
    assertThat(waits).containsEntry("log", true).containsEntry("tmp", true);
    assertThat(log.pendingIo().longestNanos()).isZero();
    log.close();
  }
}
