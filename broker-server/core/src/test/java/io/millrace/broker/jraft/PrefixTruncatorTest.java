package io.millrace.broker.jraft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.alipay.sofa.jraft.Closure;
import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.closure.SaveSnapshotClosure;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.entity.RaftOutter.SnapshotMeta;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotReader;
import com.alipay.sofa.jraft.storage.snapshot.SnapshotWriter;
import com.google.protobuf.ByteString;
import com.google.protobuf.Message;
import io.millrace.broker.cluster.ManualScheduler;
import io.millrace.broker.config.TestConfigs;
import io.millrace.broker.io.Disk;
import io.millrace.broker.io.DiskLane;
import io.millrace.broker.io.DiskSpace;
import io.millrace.broker.io.ForwardingDisk;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.TestBatches;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.raft.RaftSettings;
import io.millrace.broker.raft.checkpoint.Checkpointer;
import io.millrace.broker.raft.checkpoint.DeleteDelay;
import io.millrace.broker.raft.checkpoint.PrefixTruncator;
import io.millrace.broker.raft.message.Checkpoint;
import io.millrace.broker.raft.message.ConfigurationAt;
import io.millrace.broker.raft.message.GroupConfiguration;
import io.millrace.broker.raft.storage.CheckpointStore;
import io.millrace.broker.raft.storage.ConfigurationHistory;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.FutureTask;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Tests the order of prefix truncation steps against a fake JRaft node. */
class PrefixTruncatorTest {

  private static final Path DIRECTORY = Path.of("/data/t-0");
  private static final DeleteDelay NO_DELAY = new DeleteDelay(0, 0);
  private static final long TERM = 1;

  private final SimulatedDisk disk = new SimulatedDisk(1);
  private final ConfigurationHistory configurations = new ConfigurationHistory();
  private final ManualScheduler time = new ManualScheduler();
  private final DiskLane lane = new DiskLane(time, Runnable::run);
  private DeleteDelay delay = NO_DELAY;
  private CheckpointSnapshotStorage snapshots;
  private PartitionLog log;
  private SegmentLogStorage storage;
  private CheckpointStore checkpoints;
  private PrefixTruncator release;
  private PrefixSnapshots raftLog;
  private FakeNode node;
  private int agains;
  private boolean undeletable;
  private Runnable beforeDelete = () -> {};

  private final Disk logDisk =
      new ForwardingDisk(disk) {
        @Override
        public void deleteIfExists(Path path) throws IOException {
          if (undeletable) {
            throw new IOException("read-only");
          }
          beforeDelete.run();
          super.deleteIfExists(path);
        }
      };

  /** Mimics SnapshotExecutorImpl and LogManagerImpl. The test runs its log thread explicitly. */
  private final class FakeNode extends NodeImpl {
    long applied;
    long lastSnapshot;
    long pendingFirst;
    int asked;

    FakeNode() {
      super();
    }

    @Override
    public void snapshot(Closure done) {
      asked++;
      if (applied == lastSnapshot) {
        pendingFirst = lastSnapshot + 1;
        done.run(Status.OK());
        return;
      }
      SnapshotMeta present = CheckpointSnapshotStorage.meta(applied, TERM, null);
      SnapshotWriter writer = new MetaWriter(present);
      SnapshotMeta[] started = {present};
      raftLog.save(
          writer,
          new SaveSnapshotClosure() {
            @Override
            public SnapshotWriter start(SnapshotMeta meta) {
              started[0] = meta;
              return writer;
            }

            @Override
            public void run(Status status) {
              if (status.isOk()) {
                assertThat(snapshots.create().saveMeta(started[0])).isTrue();
                if (lastSnapshot > 0) {
                  pendingFirst = lastSnapshot + 1;
                }
                lastSnapshot = started[0].getLastIncludedIndex();
              }
              done.run(status);
            }
          });
    }

    void logThreadRuns() {
      if (pendingFirst > 0) {
        storage.truncatePrefix(pendingFirst);
        pendingFirst = 0;
      }
    }
  }

  private static final class MetaWriter extends SnapshotWriter {
    private final SnapshotMeta present;

    MetaWriter(SnapshotMeta present) {
      this.present = present;
    }

    @Override
    public SnapshotMeta getCurrentMeta() {
      return present;
    }

    @Override
    public boolean init(Void none) {
      return true;
    }

    @Override
    public void shutdown() {}

    @Override
    public boolean saveMeta(SnapshotMeta meta) {
      return true;
    }

    @Override
    public boolean addFile(String fileName, Message fileMeta) {
      return false;
    }

    @Override
    public boolean removeFile(String fileName) {
      return false;
    }

    @Override
    public String getPath() {
      return "";
    }

    @Override
    public Set<String> listFiles() {
      return Set.of();
    }

    @Override
    public Message getFileMeta(String fileName) {
      return null;
    }

    @Override
    public void close() {}

    @Override
    public void close(boolean keepDataOnError) {}
  }

  @BeforeEach
  void start() throws IOException {
    occupyLane();
    open(null);
    configurations.add(
        ConfigurationAt.newBuilder()
            .setIndex(1)
            .setTerm(TERM)
            .setConfiguration(GroupConfiguration.newBuilder().addPeers("b1:0"))
            .build());
  }

  /** Makes later jobs wait until the time advances. */
  private void occupyLane() {
    lane.submit(() -> {});
  }

  private void open(Checkpoint checkpoint) throws IOException {
    log =
        PartitionLog.open(
            logDisk,
            DIRECTORY,
            new LogIdentity("c", new UUID(1, 2), 0),
            new LogConfig(FsyncPolicy.ALWAYS, 0, 1100),
            RecoveryHint.NONE,
            LogFixtures.NO_LISTENER);
    checkpoints = CheckpointStore.open(disk, DIRECTORY);
    snapshots = new CheckpointSnapshotStorage(checkpoint);
    ReplicaFiles files = new ReplicaFiles("g", log, checkpoints, checkpoint, configurations);
    configurations.load(log, checkpoint);
    storage = new SegmentLogStorage(files, () -> {}, this::failed);
    DiskSpace space =
        new DiskSpace(disk, Path.of("/data"), new DiskSpace.Limits(1 << 20, 1 << 19, 1 << 18));
    Checkpointer checkpointer =
        new Checkpointer(
            files,
            RaftSettings.from(TestConfigs.defaults()),
            space,
            () -> ByteString.copyFromUtf8("state"),
            () -> 0,
            lane,
            this::failed);
    release = new PrefixTruncator(files, checkpointer, lane);
    node = new FakeNode();
    raftLog = new PrefixSnapshots(node, files, storage, snapshots, checkpointer);
    node.lastSnapshot = checkpoint == null ? 0 : checkpoint.getIndex();
    node.applied = log.lastIndex();
  }

  private void failed(Exception cause) {
    throw new AssertionError(cause);
  }

  @AfterEach
  void stop() throws IOException {
    log.close();
  }

  /** Appends single-record entries, three per segment. */
  private void append(int count) throws IOException {
    for (int i = 0; i < count; i++) {
      log.append(
          List.of(new BatchEntry(log.lastIndex() + 1, TERM, TestBatches.records(1, 300, 1000, i))));
    }
    node.applied = log.lastIndex();
  }

  private void pass(long logStart) throws IOException {
    long lastToGo = logStart == 0 ? 0 : Long.MAX_VALUE;
    release.advance(raftLog, logStart, lastToGo, node.applied, delay, () -> agains++);
  }

  /** Repeats truncation while it makes progress, as RetentionManager does. */
  private void passUntilQuiet(long logStart) throws IOException {
    int seen;
    do {
      seen = agains;
      pass(logStart);
      node.logThreadRuns();
    } while (agains != seen);
  }

  @Test
  void jraftFirstIndexMatchesFiles() throws IOException {
    append(14);
    passUntilQuiet(7);
    assertThat(log.firstIndex()).isEqualTo(7);
    assertThat(storage.raftFirstIndex()).isEqualTo(7);
    assertThat(node.asked).isEqualTo(2);
    assertThat(checkpoints.oldestIndex()).isGreaterThanOrEqualTo(6);
    SnapshotReader reader = snapshots.open();
    assertThat(reader.load().getLastIncludedIndex()).isEqualTo(7);
    assertThat(reader.load().getPeersList()).containsExactly("b1:0");
    assertThat(reader.generateURIForCopy()).isEqualTo(CheckpointSnapshotStorage.URI);

    append(6);
    passUntilQuiet(12);
    assertThat(log.firstIndex()).isEqualTo(13);
    assertThat(storage.raftFirstIndex()).isEqualTo(13);
    assertThat(node.asked).isEqualTo(4);
  }

  @Test
  void checkpointWaitsForItsTurnWithoutASizeLimit() throws IOException {
    append(14);
    delay = new DeleteDelay(0, Long.MAX_VALUE);

    passUntilQuiet(7);
    assertThat(checkpoints.newestIndex()).isZero();
    assertThat(storage.raftFirstIndex()).isEqualTo(1);

    time.advance(1_000);
    passUntilQuiet(7);
    assertThat(log.firstIndex()).isEqualTo(7);
  }

  @Test
  void fullDiskExpeditesAWaitingCheckpoint() throws IOException {
    append(14);
    delay = new DeleteDelay(0, Long.MAX_VALUE);
    passUntilQuiet(7);

    delay = NO_DELAY;
    passUntilQuiet(7);

    assertThat(log.prefix().firstReadableIndex()).isEqualTo(7);
  }

  /** Drops the segments that start at 1, 4, 7 and 10, and returns when their deletion is due. */
  private void dropFourSegments() throws IOException {
    append(14);
    delay = new DeleteDelay(3_600_000, 1_500); // That is between one and two segments.
    passUntilQuiet(12);
    long droppedNanos = System.nanoTime();
    await().until(() -> System.nanoTime() - droppedNanos > delay.minNanos());
    pass(12);
  }

  @Test
  void laneDeletesOneSegmentAtATime() throws IOException {
    dropFourSegments();
    assertThat(log.prefix().firstReadableIndex()).isEqualTo(1);

    time.advance(1_000);
    assertThat(log.prefix().firstReadableIndex()).isEqualTo(4);
  }

  @Test
  void deletionsStopWaitingForTheLaneOnceTheFilesGrow() throws IOException {
    dropFourSegments();

    append(9);

    pass(12); // One check can drop many segments, so it must also be able to delete many.

    assertThat(log.prefix().firstReadableIndex())
        .as("two of the three new segments are made up for")
        .isEqualTo(7);
  }

  @Test
  void deletionsStopWaitingForTheLaneAfterTwiceTheDelay() throws IOException {
    dropFourSegments();
    delay = new DeleteDelay(DeleteDelay.MIN_MILLIS / 4, Long.MAX_VALUE);

    pass(12);

    assertThat(log.prefix().droppedBytes()).isZero();
  }

  @Test
  void noDeletionWaitsForTheLaneOnAFullDisk() throws IOException {
    dropFourSegments();

    delay = new DeleteDelay(3_600_000, 0);

    pass(12);

    assertThat(log.prefix().firstReadableIndex()).isEqualTo(13);
  }

  /** One thread checks the retention of all partitions. */
  @Test
  void checkDoesNotWaitForAHungDeletion() throws Exception {
    dropFourSegments();
    var check =
        new FutureTask<Void>(
            () -> {
              pass(12);
              return null;
            });
    beforeDelete =
        () -> {
          new Thread(check).start();
          await().atMost(Duration.ofSeconds(20)).until(check::isDone);
        };

    time.advance(1_000);

    assertThat(check).succeedsWithin(Duration.ZERO);
  }

  @Test
  void laneDeletesNothingAfterTheReplicaHasStopped() throws IOException {
    dropFourSegments();

    release.stop();
    time.advance(1_000);

    assertThat(log.prefix().firstReadableIndex()).isEqualTo(1);
  }

  @Test
  void nextCheckReportsADeletionThatFailedInTheLane() throws IOException {
    dropFourSegments();

    undeletable = true;
    time.advance(1_000);
    occupyLane();

    assertThatThrownBy(() -> pass(12)).hasMessage("read-only");

    undeletable = false;
    delay = NO_DELAY;
    passUntilQuiet(12);
    assertThat(log.prefix().droppedBytes()).isZero();
  }

  /** With {@code fsync=os}, that fsync can have many megabytes to write. */
  @Test
  void appendsGoOnDuringTheFsyncBeforeADrop() throws Exception {
    log.setFsync(FsyncPolicy.OS, 0);
    append(14);
    var appending =
        new FutureTask<Void>(
            () -> {
              append(1);
              return null;
            });
    disk.beforeSync(
        path -> {
          new Thread(appending).start();
          await().until(appending::isDone);
        });

    log.prefix().drop(7);

    assertThat(log.lastIndex()).isEqualTo(15);
    assertThat(log.recoveryPoint().index()).isEqualTo(14);
  }

  @Test
  void emptiesIdleLog() throws IOException {
    append(5);
    passUntilQuiet(5);
    assertThat(log.firstIndex()).isEqualTo(6);
    assertThat(log.lastIndex()).isEqualTo(5);
    assertThat(storage.raftFirstIndex()).isEqualTo(6);
    assertThat(checkpoints.oldestIndex()).isEqualTo(5);
    int asked = node.asked;
    passUntilQuiet(5);
    assertThat(node.asked).isEqualTo(asked);
  }

  /** Repeated requests would fill the log thread's ring buffer and make JRaft reject appends. */
  @Test
  void doesNotRepeatPendingRequest() throws IOException {
    append(14);
    for (int i = 0; i < 50; i++) {
      pass(7);
    }
    assertThat(node.asked).isEqualTo(2);
    assertThat(log.firstIndex()).as("segments stay until JRaft has truncated").isEqualTo(1);
    node.logThreadRuns();
    pass(7);
    assertThat(log.firstIndex()).isEqualTo(7);
  }

  @Test
  void keepsUnappliedAndUncheckpointedEntries() throws IOException {
    append(14);
    node.applied = 4;
    passUntilQuiet(12);
    assertThat(log.firstIndex()).isEqualTo(4);
    assertThat(checkpoints.newestIndex()).isEqualTo(4);
    node.applied = 14;
    passUntilQuiet(12);
    assertThat(log.firstIndex()).isEqualTo(13);
    assertThat(checkpoints.oldestIndex()).isGreaterThanOrEqualTo(12);
  }

  /** After a restart, JRaft cannot save a snapshot below the checkpoint. */
  @Test
  void jraftMayTruncateFurtherThanFilesAfterRestart() throws IOException {
    append(14);
    Checkpoint checkpoint =
        Checkpoint.newBuilder()
            .setIndex(13)
            .setTerm(TERM)
            .addConfigurations(
                ConfigurationAt.newBuilder()
                    .setIndex(1)
                    .setTerm(TERM)
                    .setConfiguration(GroupConfiguration.newBuilder().addPeers("b1:0")))
            .build();
    checkpoints.write(checkpoint);
    log.close();
    open(checkpoint);
    passUntilQuiet(7);
    assertThat(log.firstIndex()).isEqualTo(7);
    assertThat(storage.raftFirstIndex()).isEqualTo(14);
    assertThat(node.asked).isEqualTo(1);
    assertThat(checkpoints.oldestIndex()).isGreaterThanOrEqualTo(13);
  }

  @Test
  void waitsForAppliedEntryToBeWritten() throws IOException {
    append(6);
    node.applied = 9; // Committed by the other replicas.
    passUntilQuiet(6);
    assertThat(log.firstIndex()).isEqualTo(1);
    assertThat(checkpoints.newestIndex()).isZero();
    append(3);
    passUntilQuiet(6);
    assertThat(log.firstIndex()).isEqualTo(7);
  }

  @Test
  void doesNothingAfterStop() throws IOException {
    append(14);
    release.stop();
    passUntilQuiet(12);
    assertThat(node.asked).isZero();
    assertThat(log.firstIndex()).isEqualTo(1);
  }
}
