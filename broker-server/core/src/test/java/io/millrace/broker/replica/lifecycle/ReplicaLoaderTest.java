package io.millrace.broker.replica.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.TestBatches;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.log.segment.SegmentName;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.message.GroupConfiguration;
import io.millrace.broker.raft.message.StoredHealth;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.raft.storage.ReplicaFiles;
import io.millrace.broker.raft.storage.SmallHardState;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.protocol.batch.ControlBatch;
import io.millrace.protocol.batch.ControlType;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the startup checks on a replica's files. */
class ReplicaLoaderTest {

  private static final Path RAFT = Path.of("/data/raft");
  private static final Path DIRECTORY = Path.of("/data/topics/t-0");
  private static final String GROUP = "g";
  private static final RaftMember SELF = new RaftMember(1, 0);
  private static final int ENTRIES = 30;
  private static final ReplicaSpec SPEC =
      new ReplicaSpec(
          GROUP,
          GROUP,
          GROUP,
          DIRECTORY,
          new LogIdentity("cluster-1", new UUID(7, 8), 0),
          new LogConfig(FsyncPolicy.ALWAYS, 0, 1500),
          SELF,
          List.of(SELF),
          0);

  private SimulatedDisk disk;
  private HardStateStore hardState;

  private ReplicaFiles open(boolean rebooted) throws IOException, ReplicaNotStartedException {
    return new ReplicaLoader(disk, hardState, SPEC, rebooted, false)
        .load(LogFixtures.NO_LISTENER, rebooted);
  }

  /**
   * After power loss, the stored recovery point can be older than acknowledged entries. If the
   * startup fsync then fails, truncating to that point and voting could lose those entries.
   */
  @Test
  void doesNotVoteIfStartupFsyncFailsAfterPowerLoss() throws Exception {
    int failures = 0;
    for (long seed = 1; seed <= 30; seed++) {
      createFiles(seed);
      acknowledge();
      hardState.close();
      disk.powerLoss();
      // Entries that came through the journal may have no recovery point in the index yet.
      disk.list(DIRECTORY).stream().filter(file -> !SegmentName.isLog(file)).forEach(disk::lose);
      hardState = SmallHardState.open(disk, RAFT);
      AtomicBoolean failed = new AtomicBoolean();
      disk.beforeSync(
          path -> {
            if (path.toString().endsWith(".log") && failed.compareAndSet(false, true)) {
              disk.failSync(1);
            }
          });
      if (startFails()) {
        failures++;
        assertThat(failed).isTrue();
        assertThat(hardState.state(GROUP).health())
            .as("seed %d", seed)
            .isEqualTo(StoredHealth.STORED_SUSPECT);
        assertThat(hardState.state(GROUP).syncFailed()).isTrue();
        assertThatThrownBy(() -> open(false))
            .isInstanceOf(ReplicaNotStartedException.class)
            .hasMessageContaining("an fsync failed during startup");
      }
      hardState.close();
    }
    assertThat(failures).as("failed fsyncs").isPositive();
  }

  /** The replica is in term 3, and entry 1 has term 2. */
  @ParameterizedTest
  @CsvSource({"false, 2, true", "true, 3, true", "false, 3, false", "true, 131074, false"})
  void votesOnlyIfTheTermOfItsLastEntryIsPossible(boolean isConfiguration, long term, boolean votes)
      throws Exception {
    createFiles(1);
    try (PartitionLog log = open(false).log()) {
      hardState.saveVote(GROUP, 3, "");
      ByteBuffer configuration =
          ControlBatch.encode(ControlType.CONF, GroupConfiguration.getDefaultInstance());
      log.append(
          List.of(
              new BatchEntry(1, 2, configuration.duplicate()),
              new BatchEntry(
                  2, term, isConfiguration ? configuration : TestBatches.records(1, 10, 1, 1))));
    }
    var loader = new ReplicaLoader(disk, hardState, SPEC, false, true);
    if (votes) {
      loader.load(LogFixtures.NO_LISTENER, false).log().close();
    } else {
      assertThatThrownBy(() -> loader.load(LogFixtures.NO_LISTENER, false))
          .hasMessage("corrupt log: entry 2 cannot have term " + term);
    }
    assertThat(hardState.state(GROUP).isHealthy()).isEqualTo(votes);
    hardState.close();
  }

  /** After a restart, the broker's metadata can still show the group with one replica. */
  @Test
  void checksTheTermsOfAGroupThatHasGrownAccordingToItsLog() throws Exception {
    createFiles(1);
    try (PartitionLog log = open(false).log()) {
      hardState.saveVote(GROUP, 2, "");
      var grown =
          GroupConfiguration.newBuilder()
              .addPeers(SELF.toString())
              .addPeers(new RaftMember(2, 0).toString());
      log.append(
          List.of(
              new BatchEntry(1, 2, ControlBatch.encode(ControlType.CONF, grown.build())),
              new BatchEntry(2, 131074, TestBatches.records(1, 10, 1, 1))));
    }

    assertThatThrownBy(() -> open(false))
        .hasMessage("corrupt log: entry 2 cannot have term 131074");
    hardState.close();
  }

  @Test
  void repairsAnUnreadableEntryThatStartsATermInAClosedSegment() throws Exception {
    createFiles(1);
    Path segment = new SegmentName(0, 1).log(DIRECTORY);
    try (PartitionLog log = open(false).log()) {
      hardState.saveVote(GROUP, 2, "");
      ByteBuffer configuration =
          ControlBatch.encode(ControlType.CONF, GroupConfiguration.getDefaultInstance());
      log.append(
          List.of(
              new BatchEntry(1, 1, configuration.duplicate()),
              new BatchEntry(2, 2, configuration)));
      disk.flip(segment, disk.content(segment).length - 1, 0);
      log.append(List.of(new BatchEntry(3, 2, TestBatches.records(1, 1400, 1, 1))));
    }
    var loader = new ReplicaLoader(disk, hardState, SPEC, false, true);

    assertThatThrownBy(() -> loader.load(LogFixtures.NO_LISTENER, false))
        .isInstanceOf(ReplicaNotStartedException.class);
    assertThat(hardState.state(GROUP).corruptIndex()).isEqualTo(2);
    hardState.close();
  }

  private void createFiles(long seed) throws IOException {
    disk = new SimulatedDisk(seed);
    disk.createDirectory(RAFT);
    disk.createDirectory(DIRECTORY);
    SmallHardState.create(disk, RAFT);
    hardState = SmallHardState.open(disk, RAFT);
  }

  private void acknowledge() throws Exception {
    PartitionLog log = open(false).log();
    for (long index = 1; index <= ENTRIES; index++) {
      log.append(List.of(new BatchEntry(index, 1, TestBatches.records(2, 150, index, index))));
      if (index == 5) {
        hardState.saveRecoveryPoints(Map.of(GROUP, log.recoveryPoint()));
      }
    }
    // Simulate a crash by leaving the log open.
  }

  private boolean startFails() throws IOException {
    try (PartitionLog log = open(true).log()) {
      assertThat(log.lastIndex()).isEqualTo(ENTRIES);
      return false;
    } catch (ReplicaNotStartedException e) {

      return true;
    }
  }
}
