package io.millrace.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.io.SimulatedDisk;
import io.millrace.protocol.message.ReplicaHealth;
import io.millrace.protocol.message.ReplicaStatus;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

/**
 * Replicas that lost a part of what they acknowledged get it back from the others, by themselves,
 * and do not vote before.
 */
@Timeout(240)
class ResyncIT extends DiskFaultCluster {

  private static final long SEED = Long.getLong("millrace.refillSeed", System.nanoTime());

  ResyncIT() {
    super(SEED);
  }

  // ---------------------------------------------------------------------------------- damaged
  // files

  @Test
  void aFlippedBitBelowTheSyncMark() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.ALWAYS);
    produce(300);
    cluster.stop(3);
    // A start reads only what stands behind the newest checkpoint.
    Path last = segments(3).get(segments(3).size() - 1);
    disks.get(3).flip(last, disks.get(3).content(last).length - 1, 2);
    cluster.start(3);

    ReplicaStatus repaired = awaitRefilled(3);
    assertThat(repaired.getRecovery()).contains("was refilled: damaged log");
    assertThat(asideFiles(3)).as("the damaged segment is kept").isNotEmpty();
    produce(50);
    assertWhole();
  }

  /** In a closed segment of a running broker, which nobody reads: the scrub finds it. */
  @Test
  void aFlippedBitThatNobodyReads() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.ALWAYS, 200);
    produce(300);
    int leader = leader();
    Path closed = segments(leader).get(0);
    byte[] before = disks.get(leader).content(closed);
    disks.get(leader).flip(closed, 30_000, 5);

    ReplicaStatus repaired = awaitRefilled(leader);
    assertThat(repaired.getRecovery()).contains("was refilled: damaged log");
    assertThat(disks.get(leader).content(segments(leader).get(0))).isEqualTo(before);
    produce(50);
    assertWhole();
  }

  /** The leader sends what is on its disk; whoever reads it tells it so, and reads on elsewhere. */
  @Test
  void aFlippedBitThatAReaderMeets() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.ALWAYS);
    produce(300);
    int leader = leader();
    disks.get(leader).flip(segments(leader).get(0), 30_000, 5);
    readAll();
    assertThat(awaitRefilled(leader).getRecovery()).contains("was refilled: damaged log");
    assertWhole();
  }

  @Test
  void lostSegments() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.ALWAYS);
    produce(300);
    cluster.stop(3);
    segments(3).forEach(disks.get(3)::lose);
    cluster.start(3);
    assertThat(awaitRefilled(3).getRecovery()).contains("no segment is left");
    assertWhole();
  }

  @Test
  void aLostDirectory() throws Exception {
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
    assertThat(awaitRefilled(3).getRecovery()).contains("directory was missing or empty");
    assertWhole();
  }

  @Test
  void aDirectoryLostWhileTheBrokerRuns() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.ALWAYS);
    produce(100);
    Path lost = replicaDirectory(3);
    for (Path path : List.copyOf(disks.get(3).allContent().keySet())) {
      if (path.startsWith(lost)) {
        disks.get(3).lose(path);
      }
    }
    disks.get(3).delete(lost);
    produce(200); // More than a segment, and the next one has no place.

    assertThat(awaitRefilled(3).getRecovery()).contains("no segment is left");
    cluster.stop(3);
    cluster.start(3);
    awaitAllOk();
    assertWhole();
  }

  /** With the other acknowledging replica away: unavailable, not lost, and back when it returns. */
  @Test
  void damageWhileAnotherReplicaIsAway() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.ALWAYS);
    produce(300);
    cluster.stop(2);
    cluster.kill(3);
    Path first = segments(3).get(1);
    disks.get(3).flip(first, 5000, 4);
    Path last = segments(3).get(segments(3).size() - 1);
    disks.get(3).flip(last, disks.get(3).content(last).length - 1, 2);
    cluster.await("step-down of the last one", WAIT_MILLIS, () -> !leads(1));
    cluster.start(3);

    cluster.await(
        "refill that says what it waits for",
        WAIT_MILLIS,
        () ->
            replicas(3).stream()
                .anyMatch(
                    r ->
                        r.getHealth() == ReplicaHealth.HEALTH_DAMAGED
                            && r.getRefill().getStep().startsWith("waits")));
    assertThat(leads(1) || leads(3)).as("a leader of one").isFalse();

    cluster.start(2);
    awaitRefilled(3);
    produce(20);
    assertWhole();
  }

  /** Killed at any moment of its refill, again and again, a replica comes back by itself. */
  @Test
  void killedWhileItIsRefilled() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.ALWAYS);
    produce(400);
    cluster.kill(3);
    disks.get(3).flip(segments(3).get(0), 3000, 1);
    Path last = segments(3).get(segments(3).size() - 1);
    disks.get(3).flip(last, disks.get(3).content(last).length - 1, 2);
    for (int round = 0; round < 12; round++) {
      // A start alone takes some hundred operations, a refill some hundred more.
      disks.get(3).killAfter(20 + random.nextInt(400));
      try {
        cluster.start(3);
        cluster.await(
            "death of the disk, or the end of the refill",
            WAIT_MILLIS,
            () ->
                disks.get(3).isDead()
                    || replicas(3).stream()
                        .anyMatch(
                            r -> r.getHealth() == ReplicaHealth.HEALTH_OK && r.getLeader() != 0));
      } catch (IOException died) {
        assertThat(disks.get(3).isDead()).as("died of something else: " + died).isTrue();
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

  // ------------------------------------------------------------------------- power loss under "os"

  /**
   * An entry is on A and B, C is behind. A is away, B loses power and with it the entry: B and C
   * must not elect a leader without it (design review A1).
   */
  @Test
  void whoLostItsTailDoesNotHelpToForgetIt() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.OS);
    produce(20);
    int c = cluster.leaderOf(TOPIC, 0) == 3 ? 2 : 3;
    cluster.isolate(c);
    cluster.await("a leader that is not " + c, WAIT_MILLIS, () -> leader() != 0 && leader() != c);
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
        WAIT_MILLIS,
        () ->
            replicas(b).stream()
                .anyMatch(
                    r ->
                        r.getHealth() == ReplicaHealth.HEALTH_NO_VOTE
                            && r.getRefill().getStep().contains("broker " + a)));
    assertThat(replicas(c)).noneMatch(r -> r.getLeader() != 0 && r.getTerm() > 0 && leads(c));

    cluster.start(a);
    awaitAllOk();
    produce(20);
    assertWhole();
  }

  /** Nobody knows then how the last run ended, so it may have ended like that. */
  @Test
  void aDamagedNoteOfTheLastRunIsTakenForALossOfPower() throws Exception {
    start(io.millrace.client.admin.FsyncPolicy.OS);
    produce(60);
    cluster.stop(3);
    Path lastRun = cluster.dataDirectory(3).resolve("last-run");
    disks.get(3).flip(lastRun, disks.get(3).content(lastRun).length / 2, 3);
    produce(20);
    cluster.start(3);
    assertThat(awaitRefilled(3).getRecovery()).contains("the machine went down");
    // It is written anew when all is recovered, so the next start knows again.
    cluster.await(
        "boot id in last-run",
        WAIT_MILLIS,
        () ->
            !new String(disks.get(3).content(lastRun), StandardCharsets.UTF_8).contains("boot=\n"));
    cluster.stop(3);
    assertThat(new String(disks.get(3).content(lastRun), StandardCharsets.UTF_8))
        .contains("clean=true");
    cluster.start(3);
    awaitAllOk();
    assertThat(replicas(3)).allMatch(r -> !r.getRecovery().contains("was refilled"));
    assertWhole();
  }

  /** No replica may vote, so none can lead: what is left of all logs together decides. */
  @Test
  void whenAllLostPowerTheNewestLogDecides() throws Exception {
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
      assertThat(replicas(id)).allMatch(r -> r.getRecovery().contains("the machine went down"));
    }
    // More than a majority lost power: the end may be missing, but nothing before it.
    long end = replicas(1).get(0).getLogEnd();
    acknowledged.tailMap(end, true).clear();
    produce(20);
    assertWhole();
  }
}
