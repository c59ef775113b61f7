package io.millrace.cluster.storage;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.ReplicaHealth;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.simulation.platform.SimulatedDisk;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** One fsync of a partition's log fails on one broker of three. */
class FailedFsyncIT {

  private static final int VICTIM = 2;
  private static final String TOPIC = "ledger";

  @TempDir Path directory;

  private final Map<Integer, SimulatedDisk> disks = new HashMap<>();
  private final AtomicBoolean armed = new AtomicBoolean();
  private final AtomicBoolean failed = new AtomicBoolean();
  private boolean journalEnabled = true;
  private Predicate<Path> failing =
      path -> path.toString().contains("topics") && path.toString().endsWith(".log");

  @Test
  void replicaNeedsNoRepairIfItIsTheJournalThatFails() throws Exception {
    failing = path -> path.endsWith("journal");
    try (ClusterFixture cluster = failOneFsync(FsyncPolicy.ALWAYS)) {
      ReplicaStatus replica = await(cluster, "caught up", r -> r.getLogEndOffset() == 40);
      assertThat(replica.getHealth()).isEqualTo(ReplicaHealth.HEALTH_OK);
      assertThat(replica.getRecovery()).doesNotContain("repaired after");
    }
  }

  @Test
  void replicaTruncatesAndCatchesUpWithFsyncAlways() throws Exception {
    journalEnabled = false;
    try (ClusterFixture cluster = failOneFsync(FsyncPolicy.ALWAYS)) {
      await(
          cluster,
          "caught up",
          r -> r.getHealth() == ReplicaHealth.HEALTH_OK && r.getLogEndOffset() == 40);
    }
  }

  @Test
  void replicaResyncsBeforeVotingWithFsyncInterval() throws Exception {
    try (ClusterFixture cluster = failOneFsync(FsyncPolicy.INTERVAL)) {
      ReplicaStatus replica =
          await(
              cluster,
              "repaired and caught up",
              r -> r.getRecovery().contains("repaired after") && r.getLogEndOffset() == 40);
      assertThat(replica.getHealth()).isEqualTo(ReplicaHealth.HEALTH_OK);
      assertThat(replica.getRecovery()).containsIgnoringCase("fsync");
    }
  }

  /** Only one voter is left, so there is no leader to copy from. But that voter has a newer log. */
  @Test
  void replicaResyncsWithoutALeaderAfterAFailedFsync() throws Exception {
    try (ClusterFixture cluster = produceTwenty(FsyncPolicy.INTERVAL)) {
      cluster.moveLeader(TOPIC, 0, 1);
      SimulatedDisk disk = disks.get(VICTIM);
      disk.beforeSync(
          path -> {
            if (failing.test(path)) {
              disk.failNextSyncOf(path);
            }
          });
      produceTwenty(cluster);
      await(
          cluster, "under repair", r -> r.getHealth() != ReplicaHealth.HEALTH_OK && r.hasResync());
      cluster.kill(VICTIM);
      produceTwenty(cluster);
      cluster.kill(1);

      disk.beforeSync(path -> {});
      disk.restart();
      cluster.start(VICTIM);

      await(
          cluster,
          "repaired",
          r -> r.getHealth() == ReplicaHealth.HEALTH_OK && r.getLogEndOffset() == 60);
    }
  }

  @Test
  void failedFsyncDuringShutdownMakesItUnclean() throws Exception {
    try (ClusterFixture cluster = produceTwenty(FsyncPolicy.OS)) {
      armed.set(true);
      cluster.stop(VICTIM);
      assertThat(failed).isTrue();
      Path lastRun = cluster.dataDirectory(VICTIM).resolve("last-run");
      assertThat(new String(disks.get(VICTIM).content(lastRun), StandardCharsets.UTF_8))
          .contains("clean=false");

      cluster.start(VICTIM);
      ReplicaStatus replica =
          await(
              cluster,
              "that repaired after",
              r -> r.getHealth() == ReplicaHealth.HEALTH_OK && r.getLogEndOffset() == 20);
      assertThat(replica.getRecovery()).contains("repaired after").containsIgnoringCase("fsync");
    }
  }

  private ClusterFixture failOneFsync(FsyncPolicy policy) throws Exception {
    ClusterFixture cluster = produceTwenty(policy);
    try {
      armed.set(true);
      produceTwenty(cluster);
      cluster.await("failed fsync", failed::get);
      return cluster;
    } catch (Exception | Error e) {
      cluster.close();
      throw e;
    }
  }

  private ClusterFixture produceTwenty(FsyncPolicy policy) throws Exception {
    for (int id = 1; id <= 3; id++) {
      disks.put(id, new SimulatedDisk(id));
    }
    SimulatedDisk victim = disks.get(VICTIM);
    victim.beforeSync(
        path -> {
          if (failing.test(path) && armed.compareAndSet(true, false)) {
            victim.failNextSyncOf(path);
            failed.set(true);
          }
        });
    ClusterFixture cluster =
        ClusterFixture.builder()
            .brokers(3)
            .directory(directory)
            .disks(disks::get)
            .setting("journal.enabled", journalEnabled)
            .start();
    try (MillraceClient client = cluster.connect()) {
      client.admin().createTopic(spec(policy)).get();
      produceTwenty(cluster);
      return cluster;
    } catch (Exception | Error e) {
      cluster.close();
      throw e;
    }
  }

  private static TopicSpec spec(FsyncPolicy policy) {
    TopicSpec.Builder spec = TopicSpec.builder(TOPIC).partitions(1).replicas(3).fsync(policy);
    return policy == FsyncPolicy.INTERVAL
        ? spec.fsyncInterval(Duration.ofMillis(50)).build()
        : spec.build();
  }

  private static void produceTwenty(ClusterFixture cluster) throws Exception {
    try (MillraceClient client = cluster.connect();
        Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < 20; i++) {
        byte[] value = ("value " + i).getBytes(StandardCharsets.UTF_8);
        producer.send(ProducerRecord.of(TOPIC, null, value)).get();
      }
    }
  }

  private static ReplicaStatus await(
      ClusterFixture cluster, String what, Predicate<ReplicaStatus> condition) {
    AtomicReference<ReplicaStatus> found = new AtomicReference<>();
    cluster.await(
        "replica " + what,
        () -> {
          cluster.broker(VICTIM).replicaStatus().stream()
              .filter(replica -> replica.getTopic().equals(TOPIC))
              .filter(condition)
              .forEach(found::set);
          return found.get() != null;
        });
    return found.get();
  }
}
