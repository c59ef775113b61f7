package io.millrace.cluster.replication;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks that failover does not wait for the election timeout, which is 30 seconds here. */
class FastElectionIT {

  private static final String TOPIC = "ledger";
  private static final int ELECTION_TIMEOUT_MILLIS = 30_000;

  /** Below the election timeout less one heartbeat interval, when a normal election can begin. */
  private static final long WAIT_MILLIS = 22_000;

  @TempDir Path directory;

  private final SlowDisk disk = new SlowDisk();
  private ClusterFixture cluster;

  @BeforeEach
  void start() throws Exception {
    cluster =
        ClusterFixture.builder()
            .brokers(3)
            .stableLeaders(false)
            .directory(directory)
            .disks(id -> disk.disk())
            .setting("raft.election.timeout.millis", ELECTION_TIMEOUT_MILLIS)
            .start();
    cluster.awaitMetadataLeader();
    try (MillraceClient client = connect()) {
      client.admin().createTopic(TopicSpec.of(TOPIC, 1, 3)).get();
    }
  }

  @AfterEach
  void stop() throws IOException {
    cluster.close();
  }

  @Test
  void replacesKilledLeader() throws Exception {
    RecordMetadata before = produce("before");
    int leader = cluster.leaderOf(TOPIC, 0);
    cluster.kill(leader);
    awaitLeaderOtherThan(leader);
    RecordMetadata after = produce("after");
    assertThat(after.offset()).isEqualTo(before.offset() + 1);
    assertThat(after.term()).isGreaterThan(before.term());
  }

  /** A vote needs four fsyncs. The next rank must not keep deposing the candidate meanwhile. */
  @Test
  @Tag("faults")
  void replacesKilledLeaderWithSlowDisks() throws Exception {
    RecordMetadata before = produce("before");
    int leader = cluster.leaderOf(TOPIC, 0);
    disk.syncTakes(150);
    cluster.kill(leader);
    awaitLeaderOtherThan(leader);
    assertThat(produce("after").offset()).isEqualTo(before.offset() + 1);
  }

  @Test
  @Tag("faults")
  void replacesIsolatedLeader() throws Exception {
    RecordMetadata before = produce("before");
    int leader = cluster.leaderOf(TOPIC, 0);
    cluster.isolate(leader);
    cluster.await(
        "another leader",
        WAIT_MILLIS,
        () ->
            cluster.ids().stream()
                .filter(id -> id != leader)
                .anyMatch(id -> leads(id, before.term())));
    cluster.heal();
    assertThat(produce("after").offset()).isEqualTo(before.offset() + 1);
  }

  /** The deposed leader's JRaft lease is still valid, so the lease alone is not sufficient. */
  @Test
  void deposedLeaderDoesNotReportStaleLatestOffset() throws Exception {
    RecordMetadata before = produce("before");
    int old = cluster.leaderOf(TOPIC, 0);
    List<TopicPartition> asked = List.of(new TopicPartition(TOPIC, 0));
    try (MillraceClient ofOld = MillraceClient.connect(cluster.addressOf(old))) {
      assertThat(latest(ofOld, asked)).isEqualTo(before.offset() + 1);
      cluster.isolate(old);
      cluster.await(
          "another leader",
          WAIT_MILLIS,
          () ->
              cluster.ids().stream()
                  .filter(id -> id != old)
                  .anyMatch(id -> leads(id, before.term())));
      int other = cluster.ids().stream().filter(id -> leads(id, before.term())).findFirst().get();
      RecordMetadata after;
      try (MillraceClient ofNew = MillraceClient.connect(cluster.addressOf(other));
          Producer<byte[], byte[]> producer = ofNew.producer()) {
        after = producer.send(ProducerRecord.of(TOPIC, null, new byte[1])).get();
      }
      assertThat(after.term()).isGreaterThan(before.term());
      assertThat(latest(ofOld, asked)).isEqualTo(after.offset() + 1);
    }
    cluster.heal();
  }

  private static long latest(MillraceClient client, List<TopicPartition> asked) throws Exception {
    return client.admin().listOffsets(asked, OffsetSpec.latest()).get().get(asked.get(0)).offset();
  }

  @Test
  @Tag("faults")
  void majorityElectsQuicklyAfterFullRestart() throws Exception {
    RecordMetadata before = produce("before");
    for (int id : cluster.ids()) {
      cluster.kill(id);
    }
    cluster.start(1);
    cluster.start(3);
    awaitLeaderOtherThan(2);
    assertThat(produce("after").offset()).isEqualTo(before.offset() + 1);
  }

  private boolean leads(int broker, long aboveTerm) {
    return cluster.broker(broker).replicaStatus().stream()
        .anyMatch(
            replica ->
                replica.getTopic().equals(TOPIC)
                    && replica.getLeader() == broker
                    && replica.getTerm() > aboveTerm);
  }

  private void awaitLeaderOtherThan(int broker) {
    cluster.await(
        "another leader",
        WAIT_MILLIS,
        () -> {
          int leader = cluster.leaderOf(TOPIC, 0);
          return leader != 0 && leader != broker;
        });
  }

  private MillraceClient connect() {
    return cluster.connect();
  }

  private RecordMetadata produce(String text) throws Exception {
    try (MillraceClient client = connect();
        Producer<byte[], byte[]> producer = client.producer()) {
      byte[] value = text.getBytes(StandardCharsets.UTF_8);
      return producer.send(ProducerRecord.of(TOPIC, null, value)).get();
    }
  }
}
