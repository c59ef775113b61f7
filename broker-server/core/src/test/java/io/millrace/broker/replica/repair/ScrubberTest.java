package io.millrace.broker.replica.repair;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.io.RateThrottler;
import io.millrace.broker.log.BatchEntry;
import io.millrace.broker.log.FsyncPolicy;
import io.millrace.broker.log.LogConfig;
import io.millrace.broker.log.LogFixtures;
import io.millrace.broker.log.PartitionLog;
import io.millrace.broker.log.RecoveryHint;
import io.millrace.broker.log.TestBatches;
import io.millrace.broker.log.segment.CorruptLogException;
import io.millrace.broker.log.segment.LogIdentity;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.broker.raft.storage.SmallHardState;
import io.millrace.broker.replica.ReplicaSpec;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class ScrubberTest {

  private static final Path RAFT = Path.of("/data/raft");
  private static final long START = 1_000_000;
  private static final long INTERVAL = 6000;
  private static final ReplicaSpec SPEC =
      new ReplicaSpec(
          "g",
          "g",
          "orders-0",
          Path.of("/data/topics/t-0"),
          new LogIdentity("cluster-1", new UUID(7, 8), 0),
          new LogConfig(FsyncPolicy.ALWAYS, 0, 2000),
          new RaftMember(1, 0),
          List.of(),
          0);

  private final SimulatedDisk disk = new SimulatedDisk(1);
  private final List<Exception> failures = new ArrayList<>();
  private PartitionLog log;

  @BeforeEach
  void createLog() throws IOException {
    disk.createDirectory(RAFT);
    SmallHardState.create(disk, RAFT);
    try (HardStateStore store = SmallHardState.open(disk, RAFT)) {
      store.saveVote("g", 1, "");
    }
    log =
        PartitionLog.open(
            disk,
            SPEC.directory(),
            SPEC.identity(),
            SPEC.logConfig(),
            RecoveryHint.NONE,
            LogFixtures.NO_LISTENER);
    for (long index = 1; index <= 60; index++) {
      log.append(List.of(new BatchEntry(index, 1, TestBatches.records(2, 200, index, index))));
    }
    restartAndScrub(START, false);
  }

  @AfterEach
  void closeLog() throws IOException {
    log.close();
  }

  @Test
  void restartsDoNotPostponeThePass() throws IOException {
    disk.flip(log.segmentFiles().get(3), 700, 3);
    for (long now = START; now < START + INTERVAL; now += INTERVAL / 6) {
      assertThat(restartAndScrub(now, false)).isZero();
    }
    restartAndScrub(START + INTERVAL, false);
    assertThat(failures).singleElement().isInstanceOf(CorruptLogException.class);
  }

  @Test
  void resumesAfterTheLastVerifiedSegment() throws IOException {
    disk.flip(log.segmentFiles().get(3), 700, 3);
    for (Path segment : log.segmentFiles().subList(0, 3)) {
      assertThat(restartAndScrub(START + INTERVAL, true)).isEqualTo(disk.content(segment).length);
    }
    assertThat(failures).isEmpty();
    restartAndScrub(START + INTERVAL, true);
    assertThat(failures).singleElement().isInstanceOf(CorruptLogException.class);
  }

  @Test
  void waitsOneIntervalBetweenFullPasses() throws IOException {
    long bytes = restartAndScrub(START + INTERVAL, false);
    assertThat(bytes).isPositive();
    assertThat(restartAndScrub(START + 2 * INTERVAL - 1, false)).isZero();
    assertThat(restartAndScrub(START + 2 * INTERVAL, false)).isEqualTo(bytes);
  }

  /** Runs a new scrubber on the reopened store and returns the bytes that it verified. */
  private long restartAndScrub(long nowMillis, boolean stopAfterOneSegment) throws IOException {
    try (HardStateStore store = SmallHardState.open(disk, RAFT)) {
      Scrubber scrubber =
          new Scrubber(disk, store, RateThrottler.ofSystem(1L << 40), INTERVAL, () -> nowMillis);
      if (stopAfterOneSegment) {
        disk.beforeSync(path -> scrubber.stop());
      }
      scrubber.scrubDueLogs(List.of(new Scrubber.Target(SPEC, log, failures::add)));
      return scrubber.checkedBytes();
    }
  }
}
