package io.millrace.broker.raft.checkpoint;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.ManualScheduler;
import io.millrace.broker.config.TestConfigs;
import io.millrace.broker.io.DiskLane;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.WriteBack;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.TestBatches;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.raft.RaftSettings;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Queue;
import java.util.TreeMap;
import java.util.UUID;
import java.util.concurrent.Executor;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class CheckpointerTest {

  private static final Path DIRECTORY = Path.of("/data/t-0");
  private static final long DUE_BYTES = 64 << 20;

  private final SimulatedDisk disk = new SimulatedDisk(1);
  private final ManualScheduler time = new ManualScheduler();
  private Executor pool = Runnable::run;
  private final DiskLane lane = new DiskLane(time, job -> pool.execute(job));
  private int captures;
  private DiskSpace space;
  private String state = "first";
  private PartitionLog log;
  private Checkpointer checkpointer;

  @BeforeEach
  void appendTwoEntries() throws IOException {
    log =
        PartitionLog.open(
            disk,
            DIRECTORY,
            new LogIdentity("c", new UUID(1, 2), 0),
            new LogConfig(FsyncPolicy.OS, 0, 1 << 20),
            RecoveryHint.NONE,
            LogFixtures.NO_LISTENER);
    log.append(List.of(new BatchEntry(1, 1, TestBatches.records(1, 300, 1000, 1))));
    log.append(List.of(new BatchEntry(2, 1, TestBatches.records(1, 300, 1000, 1))));
    space = new DiskSpace(disk, Path.of("/data"), new DiskSpace.Limits(1 << 20, 1 << 19, 1 << 18));
    checkpointer = newCheckpointer();
    lane.submit(() -> {}); // Later jobs wait until the time advances.
  }

  private Checkpointer newCheckpointer() throws IOException {
    CheckpointStore store = CheckpointStore.open(disk, DIRECTORY);
    return new Checkpointer(
        new ReplicaFiles("g", log, store, null, new ConfigurationHistory()),
        RaftSettings.from(TestConfigs.defaults()),
        space,
        () -> {
          captures++;
          return ByteString.copyFromUtf8(state);
        },
        time::nowMillis,
        lane,
        cause -> {
          throw new AssertionError(cause);
        });
  }

  @AfterEach
  void closeLog() throws IOException {
    log.close();
  }

  @Test
  void capturesTheStateAtOnceAndFsyncsInTheBackground() throws IOException {
    List<String> synced = new ArrayList<>();
    disk.beforeSync(path -> synced.add(extension(path)));
    List<Runnable> started = new ArrayList<>();
    pool = started::add;

    checkpointer.applied(1, 1, DUE_BYTES);
    state = "second";
    checkpointer.applied(2, 1, 1);
    assertThat(synced).isEmpty();
    time.advance(1_000);
    started.forEach(Runnable::run);
    assertThat(synced).containsSubsequence("log", "tmp");
    assertThat(stored()).containsExactly("1 first");
  }

  /** An fsync of all 64 MiB at once would stall the acks of other topics for half a second. */
  @Test
  void logIsFsyncedLongBeforeACheckpoint() throws IOException {
    checkpointer.applied(2, 1, WriteBack.MAX_BYTES);

    assertThat(log.recoveryPoint().index()).isEqualTo(2);
    assertThat(stored()).isEmpty();
  }

  @Test
  void waitingCheckpointIsWrittenOnceTheNextIsDue() throws IOException {
    checkpointer.applied(1, 1, DUE_BYTES);
    checkpointer.applied(2, 1, DUE_BYTES);

    assertThat(stored()).containsExactly("1 first");
    assertThat(captures).isEqualTo(1);
  }

  @Test
  void waitingCheckpointLeavesTheLastSpaceToRetention() throws IOException {
    checkpointer.applied(1, 1, DUE_BYTES);
    disk.capacity(disk.usedBytes() + 50_000);
    space.check();
    var forRetention = checkpointer.ensureCheckpointAt(2, 2, 1);

    time.advance(1_000);

    assertThat(stored()).containsExactly("2 first");
    assertThat(forRetention).isCompletedWithValue(true);
  }

  @Test
  void waitingCheckpointDoesNotFollowANewerOne() throws IOException {
    checkpointer.applied(1, 1, DUE_BYTES);
    checkpointer.writeEarly(2, 1);

    time.advance(1_000);

    assertThat(stored()).containsExactly("2 first");
  }

  @Test
  void replicasThatStartTogetherAreDueAtDifferentTimes() throws IOException {
    List<Checkpointer> replicas = new ArrayList<>();
    for (int i = 0; i < 100; i++) {
      replicas.add(newCheckpointer());
    }

    time.advance(30_000);
    replicas.forEach(each -> each.applied(1, 1, 1));
    assertThat(captures).isBetween(15, 85);

    time.advance(30_000);
    replicas.forEach(each -> each.applied(2, 1, 1));
    assertThat(captures).isEqualTo(100);
  }

  @Test
  @Timeout(value = 30, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
  void shutdownOvertakesAWaitingCheckpoint() throws IOException {
    checkpointer.applied(1, 1, DUE_BYTES);
    state = "second";

    checkpointer.shutdown(2, 1);
    time.advance(1_000);

    assertThat(stored()).containsExactly("2 second");
  }

  @Test
  void shutdownWaitsForTheBackgroundWrite() throws Exception {
    Queue<Runnable> started = new ArrayDeque<>();
    pool = started::add;
    checkpointer.applied(1, 1, DUE_BYTES);
    time.advance(1_000);
    var shutdown = new Thread(() -> checkpointer.shutdown(3, 1)); // The log does not have it yet.
    shutdown.start();
    await().until(() -> shutdown.getState() == Thread.State.WAITING);

    started.forEach(Runnable::run);
    shutdown.join();

    assertThat(stored()).containsExactly("1 first");
  }

  /** Without fsync on append, a checkpoint may be the only operation that notices a hung disk. */
  @Test
  void reportsEveryFsyncAsDiskWait() {
    Map<String, Boolean> waits = new TreeMap<>();
    disk.beforeSync(path -> waits.put(extension(path), log.pendingIo().longestNanos() > 0));
    checkpointer.shutdown(1, 1);
    assertThat(waits).containsEntry("log", true).containsEntry("tmp", true);
    assertThat(log.pendingIo().longestNanos()).isZero();
  }

  private static String extension(Path path) {
    return path.toString().replaceAll(".*\\.", "");
  }

  private List<String> stored() throws IOException {
    return CheckpointStore.open(disk, DIRECTORY).checkpoints().stream()
        .map(each -> each.getIndex() + " " + each.getState().toStringUtf8())
        .toList();
  }
}
