package io.millrace.cluster.storage;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.BrokerInternals;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.FsyncPolicy;
import io.millrace.cluster.replication.SteadyLoad;
import io.millrace.common.TopicPartition;
import io.millrace.protocol.message.ReplicaHealth;
import io.millrace.protocol.message.ReplicaStatus;
import io.millrace.simulation.platform.SimulatedDisk;
import java.nio.file.Path;
import java.time.Duration;
import java.util.function.Predicate;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Test;

/**
 * Resyncs returning replicas under load. Each must end up identical to its peers and never hold
 * more than two copies of the log.
 */
class ReturningReplicaIT extends DiskFaultTestBase {

  private static final long SEED = Long.getLong("millrace.resyncSeed", System.nanoTime());
  private static final TopicPartition PARTITION = new TopicPartition(TOPIC, 0);

  ReturningReplicaIT() {
    super(SEED);
  }

  @Test
  void resyncsFollowerOvertakenByRetention() throws Exception {
    start(FsyncPolicy.ALWAYS);
    produce(200);
    int away = leader() == 3 ? 2 : 3;
    long last = replicas(away).get(0).getLastIndex();
    long held = bytesOn(away);
    cluster.stop(away);
    produce(200);
    try (MillraceClient client = connect()) {
      client.admin().deleteRecords(PARTITION, 350).get();
    }
    for (int id : cluster.ids()) {
      if (id != away) {
        await(id, "log that starts after entry " + last, r -> r.getFirstIndex() > last + 1);
      }
    }
    String addressBefore;
    try (MillraceClient client = connect();
        SteadyLoad load = new SteadyLoad(client, TOPIC)) {
      cluster.start(away);
      addressBefore = cluster.addressOf(away);
      long peak =
          peakUntil(
              away,
              r ->
                  r.getHealth() == ReplicaHealth.HEALTH_OK
                      && r.getRecovery().contains("repaired after"));
      assertThat(peak).isLessThanOrEqualTo(held + bytesOn(leader()) + SEGMENT_BYTES);
      load.stop(cluster);
      assertThat(load.failures()).isEmpty();
    }
    awaitEqualEnds();

    // Restart the broker at a new address, which it announces itself.
    cluster.stop(away);
    produce(20);
    cluster.startAtNewAddress(away);
    assertThat(cluster.addressOf(away)).isNotEqualTo(addressBefore);
    awaitAllOk();
    awaitEqualEnds();
    assertSameEntries();
  }

  /** The wiped broker starts alone at an unknown address and must not form a new cluster. */
  @Test
  void resyncsWipedBrokerThatStartsFirst() throws Exception {
    start(FsyncPolicy.ALWAYS);
    produce(300);
    cluster.ids().forEach(cluster::kill);
    disks.put(3, new SimulatedDisk(SEED + 33));
    cluster.wipe(3);
    cluster.startAtNewAddress(3);
    Awaitility.await()
        .during(Duration.ofSeconds(1))
        .until(() -> BrokerInternals.metadataLeader(cluster.broker(3)) == 0);
    assertThat(cluster.broker(3).replicaStatus()).isEmpty();
    cluster.start(1);
    cluster.start(2);
    cluster.await("a leader", () -> leader() != 0);
    try (MillraceClient client = connect();
        SteadyLoad load = new SteadyLoad(client, TOPIC)) {
      cluster.await("a replica on broker 3", () -> !replicas(3).isEmpty());
      long peak =
          peakUntil(
              3,
              r ->
                  r.getHealth() == ReplicaHealth.HEALTH_OK
                      && r.getMembersList().contains(r.getReplica()));
      assertThat(peak).isLessThanOrEqualTo(bytesOn(leader()) + SEGMENT_BYTES);
      load.stop(cluster);
      assertThat(load.failures()).isEmpty();
    }
    awaitAllOk();
    awaitEqualEnds();
    readAll();
    assertSameEntries();
  }

  /** Waits for the condition and returns the replica's peak disk usage. */
  private long peakUntil(int broker, Predicate<ReplicaStatus> condition) {
    long[] peak = new long[1];
    cluster.await(
        "healthy replica on broker " + broker,
        () -> {
          peak[0] = Math.max(peak[0], bytesOn(broker));
          return replicas(broker).stream().anyMatch(condition);
        });
    return peak[0];
  }

  /** Includes quarantined files and files awaiting deletion. */
  private long bytesOn(int broker) {
    Path topics = cluster.dataDirectory(broker).resolve("topics");
    return disks.get(broker).allContent().entrySet().stream()
        .filter(each -> each.getKey().startsWith(topics))
        .mapToLong(each -> each.getValue().remaining())
        .sum();
  }
}
