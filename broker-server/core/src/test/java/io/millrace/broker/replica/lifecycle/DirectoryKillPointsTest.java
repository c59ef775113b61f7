package io.millrace.broker.replica.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.LocalReplicas.DirectoryState;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.common.TestExecutors;
import io.millrace.broker.datadir.DataDirectory;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.io.DiskFile;
import io.millrace.broker.io.KillPoints;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.raft.storage.SmallHardState;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Crashes at every file operation while data and replica directories are created, used and deleted.
 */
class DirectoryKillPointsTest {

  private static final String CLUSTER = "c1";

  /** Directory locks need a real directory. */
  @TempDir Path data;

  @Test
  void survivesCrashDuringFormatAndRun() {
    assertThat(KillPoints.everywhere("data directory", 1, DataScenario::new)).isGreaterThan(100);
  }

  /** Formats, runs and stops, and checks that every power loss is detected. */
  private final class DataScenario implements KillPoints.Scenario {

    private final SimulatedDisk disk;
    private DataDirectory open;
    private LocalBroker identity;

    /** The boot id of writes that have not been recovered yet, or null. */
    private String writtenInBoot;

    DataScenario(long seed) {
      disk = new SimulatedDisk(seed);
    }

    @Override
    public SimulatedDisk disk() {
      return disk;
    }

    @Override
    public void work() throws Exception {
      format();
      run();
      run();
    }

    private void format() {
      if (!DataDirectory.isFormatted(disk, data)) {
        assertThat(identity).as("a completed format is durable").isNull();
        BrokerStorage.format(disk, data, CLUSTER, 1, List.of(1));
      }
    }

    private void run() throws IOException {
      openAndJudge();
      try (DiskFile file = disk.open(data.resolve("some-data"), true)) {
        file.write(ByteBuffer.allocate(10), 0);
      }
      stop();
    }

    private void stop() {
      // All data is durable, so either a clean or an unclean shutdown is acceptable.
      writtenInBoot = null;
      open.closeCleanly();
      open = null;
    }

    private void openAndJudge() {
      open = BrokerStorage.open(disk, data, 1, CLUSTER);
      assertThat(identity).isIn(null, open.identity());
      identity = open.identity();
      if (writtenInBoot != null && !writtenInBoot.equals(disk.bootId())) {
        assertThat(open.unsyncedBytesMayBeLost()).as("power loss while running").isTrue();
      }
      open.markRecovered();
      writtenInBoot = disk.bootId();
    }

    @Override
    public void died() {
      if (open != null) {
        open.close();
        open = null;
      }
    }

    @Override
    public void start() {
      format();
      openAndJudge();
    }

    @Override
    public void check() throws Exception {
      HardStateStore votes = HardStateStore.open(disk, open.raft(), TestExecutors.of(1));
      votes.saveVote("g", 1, "");
      votes.close();
      stop();
      run();
      assertThat(DataDirectory.clusterOf(disk, data)).isEqualTo(CLUSTER);
    }
  }

  @Test
  void survivesCrashDuringReplicaCreationAndDeletion() {
    long points = 0;
    for (long seed = 1; seed <= 10; seed++) {
      points += KillPoints.everywhere("replica directory", seed, ReplicaDirectoryScenario::new);
    }
    assertThat(points).isGreaterThan(500);
  }

  /** Repeats each step until it completes, as the reconciler does. */
  private static final class ReplicaDirectoryScenario implements KillPoints.Scenario {

    private static final Path TOPICS = Path.of("/data/topics");
    private static final Path RAFT = Path.of("/data/raft");

    private enum Known {
      NOTHING,
      CREATED,
      DELETED
    }

    private final ReplicaId id = new ReplicaId(new UUID(1, 2), 0, 0);
    private final ReplicaId other = new ReplicaId(new UUID(1, 3), 0, 0);
    private final SimulatedDisk disk;
    private final ReplicaDirectories directories;
    private HardStateStore votes;
    private Known known = Known.NOTHING;

    ReplicaDirectoryScenario(long seed) {
      disk = new SimulatedDisk(seed);
      directories = new ReplicaDirectories(disk, TOPICS, CLUSTER, new UUID(3, 4));
      try {
        disk.createDirectory(TOPICS);
        disk.createDirectory(RAFT);
        SmallHardState.create(disk, RAFT);
        directories.create(other);
      } catch (IOException e) {
        throw new AssertionError(e);
      }
    }

    @Override
    public SimulatedDisk disk() {
      return disk;
    }

    @Override
    public void work() throws Exception {
      votes = SmallHardState.open(disk, RAFT);
      create();
      delete();
    }

    private void create() throws IOException {
      directories.create(id);
      known = Known.CREATED;
      votes.saveVote(id.raftGroupName(), 0, "");
      for (String name : List.of("a.log", "b.log", "aside-1/c.log")) {
        Path file = directories.of(id).resolve(name);
        disk.createDirectory(file.getParent());
        try (DiskFile open = disk.open(file, true)) {
          open.write(ByteBuffer.allocate(100), 0);
          open.sync();
        }
        disk.syncDirectory(file.getParent());
      }
    }

    private void delete() throws IOException {
      directories.quarantine(id);
      votes.remove(id.raftGroupName());
      known = Known.DELETED;
      directories.deleteAll(List.of(id));
    }

    @Override
    public void died() {
      if (votes != null) {
        try {
          votes.close();
        } catch (IOException e) {
          assertThat(disk.isDead()).as("hard state failed without a crash: %s", e).isTrue();
        }
        votes = null;
      }
    }

    @Override
    public void start() throws IOException {
      votes = SmallHardState.open(disk, RAFT);
      DirectoryState state = directories.state(id);
      assertThat(state).isNotEqualTo(DirectoryState.FOREIGN);
      switch (known) {
        case NOTHING -> directories.create(id);
        case CREATED -> {
          if (state == DirectoryState.MISSING) {
            // Possible only after the deletion has started.
            assertThat(disk.list(TOPICS)).anyMatch(path -> path.toString().contains("aside-"));
          } else {
            assertThat(state).isEqualTo(DirectoryState.PRESENT);
          }
        }
        case DELETED -> assertThat(state).isEqualTo(DirectoryState.MISSING);
      }
      delete();
    }

    @Override
    public void check() throws IOException {
      assertThat(votes.contains(id.raftGroupName())).isFalse();
      assertThat(disk.list(TOPICS)).containsExactly(directories.of(other));
      assertThat(directories.state(other)).isEqualTo(DirectoryState.PRESENT);
      assertThat(disk.allContent().keySet())
          .as("remaining files")
          .noneMatch(path -> path.toString().contains(id.topicId().toString()));
    }
  }
}
