package io.millrace.cluster.storage;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.protocol.message.ReplicaHealth;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Checks that replicas restore lost entries automatically and do not vote until they have. */
class ResyncIT extends DiskFaultTestBase {

  private static final long SEED = Long.getLong("millrace.resyncSeed", System.nanoTime());

  ResyncIT() {
    super(SEED);
  }

  @Test
  void repairsCorruptionBelowRecoveryPoint() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.ALWAYS);
    produce(300);
    cluster.stop(3);
    // Startup verifies only the end of the log.
    Path last = segments(3).get(segments(3).size() - 1);
    disks.get(3).flip(last, disks.get(3).content(last).length - 1, 2);
    cluster.start(3);

    ReplicaStatus repaired = awaitRepaired(3);
    assertThat(repaired.getRecovery()).contains("repaired after: corrupt log");
    assertThat(quarantinedFiles(3)).as("the corrupt segment is quarantined").isNotEmpty();
    produce(50);
    assertWhole();
  }

  @Test
  void scrubberFindsCorruptionInUnreadSegment() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.ALWAYS, 200);
    produce(300);
    int leader = leader();
    Path closed = segments(leader).get(0);
    byte[] before = disks.get(leader).content(closed);
    disks.get(leader).flip(closed, 30_000, 5);

    ReplicaStatus repaired = awaitRepaired(leader);
    assertThat(repaired.getRecovery()).contains("repaired after: corrupt log");
    assertThat(disks.get(leader).content(segments(leader).get(0))).isEqualTo(before);
    produce(50);
    assertWhole();
  }

  /** The leader sends unverified bytes. The reader reports the bad checksum and retries. */
  @Test
  void repairsCorruptionReportedByReader() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.ALWAYS);
    produce(300);
    int leader = leader();
    disks.get(leader).flip(segments(leader).get(0), 30_000, 5);
    readAll();
    assertThat(awaitRepaired(leader).getRecovery()).contains("repaired after: corrupt log");
    assertWhole();
  }

  @Test
  @Tag("faults")
  void restoresLostSegments() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.ALWAYS);
    produce(300);
    cluster.stop(3);
    segments(3).forEach(disks.get(3)::lose);
    cluster.start(3);
    assertThat(awaitRepaired(3).getRecovery()).contains("no segment is left");
    assertWhole();
  }

  @Test
  @Tag("faults")
  void restoresLostDirectory() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.ALWAYS);
    produce(300);
    cluster.stop(3);
    Path lost = replicaDirectory(3);
    for (Path path : List.copyOf(disks.get(3).allContent().keySet())) {
      if (path.startsWith(lost)) {
        disks.get(3).lose(path);
      }
    }
    cluster.start(3);
    assertThat(awaitRepaired(3).getRecovery())
        .contains("directory or its identity file was missing");
    assertWhole();
  }

  @Test
  @Tag("faults")
  void restoresDirectoryLostWhileRunning() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.ALWAYS);
    produce(100);
    Path lost = replicaDirectory(3);
    for (Path path : List.copyOf(disks.get(3).allContent().keySet())) {
      if (path.startsWith(lost)) {
        disks.get(3).lose(path);
      }
    }
    disks.get(3).delete(lost);
    produce(200); // Forces a segment roll, which fails.

    assertThat(awaitRepaired(3).getRecovery()).contains("no segment is left");
    cluster.stop(3);
    cluster.start(3);
    awaitAllOk();
    assertWhole();
  }

  /** The partition is unavailable until the other replica returns, but loses nothing. */
  @Test
  @Tag("faults")
  void corruptTailWaitsForUnavailableReplica() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.ALWAYS);
    produce(300);
    cluster.stop(2);
    cluster.kill(3);
    Path first = segments(3).get(1);
    disks.get(3).flip(first, 5000, 4);
    Path last = segments(3).get(segments(3).size() - 1);
    disks.get(3).flip(last, disks.get(3).content(last).length - 1, 2);
    cluster.await("broker 1 to step down", () -> !leads(1));
    cluster.start(3);

    cluster.await(
        "waiting repair",
        () ->
            replicas(3).stream()
                .anyMatch(
                    r ->
                        r.getHealth() == ReplicaHealth.HEALTH_CORRUPT
                            && r.getResync().getStep().startsWith("waiting")));
    assertThat(leads(1) || leads(3)).as("a leader without a quorum").isFalse();

    cluster.start(2);
    awaitRepaired(3);
    produce(20);
    assertWhole();
  }

  @Test
  @Tag("faults")
  void survivesRepeatedCrashesDuringResync() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.ALWAYS);
    produce(400);
    cluster.kill(3);
    disks.get(3).flip(segments(3).get(0), 3000, 1);
    Path last = segments(3).get(segments(3).size() - 1);
    disks.get(3).flip(last, disks.get(3).content(last).length - 1, 2);
    for (int round = 0; round < 12; round++) {
      // Startup and resync each take a few hundred disk operations.
      disks.get(3).killAfter(20 + random.nextInt(400));
      try {
        cluster.start(3);
        cluster.await(
            "simulated crash or completed resync",
            () ->
                disks.get(3).isDead()
                    || replicas(3).stream()
                        .anyMatch(
                            r -> r.getHealth() == ReplicaHealth.HEALTH_OK && r.getLeader() != 0));
      } catch (IOException died) {
        assertThat(disks.get(3).isDead()).as("unexpected failure: " + died).isTrue();
      }
      if (cluster.isRunning(3)) {
        cluster.kill(3);
      }
      disks.get(3).restart();
    }
    if (!cluster.isRunning(3)) {
      cluster.start(3);
    }
    awaitAllOk();
    assertWhole();
  }

  /**
   * An entry is stored on A and B. While A is down, B loses it in a power failure. B and C must not
   * elect a leader without it.
   */
  @Test
  void replicaThatLostItsTailDoesNotVote() throws Exception {
    stableLeaders = false; // The isolated broker may lead the metadata group.
    start(io.millrace.client.admin.FsyncPolicy.OS);
    produce(20);
    int c = cluster.leaderOf(TOPIC, 0) == 3 ? 2 : 3;
    cluster.isolate(c);
    cluster.await("a leader that is not " + c, () -> leader() != 0 && leader() != c);
    produce(40);
    int a = leader();
    int b = 6 - a - c;
    disks.get(b).kill();
    cluster.kill(b);
    cluster.kill(a);
    disks.get(b).powerLoss();
    cluster.heal();
    cluster.start(b);

    cluster.await(
        "suspicion",
        () ->
            replicas(b).stream()
                .anyMatch(
                    r ->
                        r.getHealth() == ReplicaHealth.HEALTH_NO_VOTE
                            && r.getResync().getStep().contains("broker " + a)));
    assertThat(replicas(c)).noneMatch(r -> r.getLeader() != 0 && r.getTerm() > 0 && leads(c));

    cluster.start(a);
    awaitAllOk();
    produce(20);
    assertWhole();
  }

  @Test
  @Tag("faults")
  void treatsCorruptLastRunFileAsPowerLoss() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.OS);
    produce(60);
    cluster.stop(3);
    Path lastRun = cluster.dataDirectory(3).resolve("last-run");
    disks.get(3).flip(lastRun, disks.get(3).content(lastRun).length / 2, 3);
    produce(20);
    cluster.start(3);
    assertThat(awaitRepaired(3).getRecovery()).contains("went down before");
    // The file is rewritten once all replicas have been checked.
    cluster.await(
        "boot id in last-run",
        () ->
            !new String(disks.get(3).content(lastRun), StandardCharsets.UTF_8).contains("boot=\n"));
    cluster.stop(3);
    assertThat(new String(disks.get(3).content(lastRun), StandardCharsets.UTF_8))
        .contains("clean=true");
    cluster.start(3);
    awaitAllOk();
    assertThat(replicas(3)).allMatch(r -> !r.getRecovery().contains("repaired after"));
    assertWhole();
  }

  /** No replica may vote, so the replicas must compare their logs without a leader. */
  @Test
  @Tag("faults")
  void mostUpToDateLogWinsAfterTotalPowerLoss() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.OS);
    produce(60);
    disks.values().forEach(SimulatedDisk::kill);
    for (int id : cluster.ids()) {
      cluster.kill(id);
    }
    disks.values().forEach(SimulatedDisk::powerLoss);
    for (int id : cluster.ids()) {
      cluster.start(id);
    }
    awaitAllOk();
    for (int id : cluster.ids()) {
      assertThat(replicas(id)).allMatch(r -> r.getRecovery().contains("went down before"));
    }
    // With fsync=os, a suffix of the acknowledged records may be lost.
    long end = replicas(1).get(0).getLogEndOffset();
    assertThat(cluster.broker(1).metadata().state().losses())
        .singleElement()
        .matches(loss -> loss.text().contains("from offset " + end + " on"));
    acknowledged.tailMap(end, true).clear();
    produce(20);
    assertWhole();
  }
}
