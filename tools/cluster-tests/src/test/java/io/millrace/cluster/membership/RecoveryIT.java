package io.millrace.cluster.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.broker.BrokerInternals;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.common.TestExecutors;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.raft.storage.HardStateStore;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.cluster.replication.SteadyLoad;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.message.RecoverGroupRequest;
import io.millrace.protocol.message.RecoverGroupResponse;
import io.millrace.protocol.message.ReplicaHealth;
import io.millrace.protocol.message.ReplicaStatus;
import java.io.IOException;
import java.io.RandomAccessFile;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.awaitility.Awaitility;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Tests the operator commands for unsafe recovery and replica rebuild. */
@Tag("faults")
class RecoveryIT {

  static MillraceClient connect(ClusterFixture cluster, int broker) {
    return MillraceClient.connect(
        ClientConfig.builder(List.of(cluster.addressOf(broker)))
            .requestTimeout(Duration.ofMillis(ClusterFixture.WAIT_MILLIS))
            .build());
  }

  static <T> T get(CompletableFuture<T> future) throws Exception {
    try {
      return future.get();
    } catch (ExecutionException e) {
      throw e.getCause() instanceof MillraceException known ? known : e;
    }
  }

  static RecoverGroupRequest of(String topic, String clusterId, Integer... lost) {
    return RecoverGroupRequest.newBuilder()
        .setTopic(topic)
        .setClusterId(clusterId)
        .addAllLost(List.of(lost))
        .build();
  }

  private static PartitionEntry partition(ClusterFixture cluster, int broker, String topic) {
    return cluster.broker(broker).metadata().state().topic(topic).partition(0);
  }

  private static void awaitWhole(ClusterFixture cluster, String topic) {
    Awaitility.await()
        .untilAsserted(
            () -> {
              for (int broker : cluster.ids()) {
                assertThat(cluster.broker(broker).replicaStatus())
                    .filteredOn(status -> status.getTopic().equals(topic))
                    .singleElement()
                    .satisfies(
                        status -> {
                          assertThat(status.getHealth()).isEqualTo(ReplicaHealth.HEALTH_OK);
                          assertThat(status.getMembersList()).hasSize(3);
                          assertThat(status.getLeader()).isPositive();
                        });
              }
            });
  }

  @Test
  void recoversFromSoleSurvivorAndReplacesOthers() throws Exception {
    try (ClusterFixture cluster = ClusterFixture.builder().brokers(3).start()) {
      int acked;
      try (MillraceClient client = connect(cluster, 1)) {
        get(client.admin().createTopic(TopicSpec.of("orders", 1, 3)));
        try (SteadyLoad load = new SteadyLoad(client, "orders")) {
          cluster.await("records", () -> load.acked() > 200);
          load.stop(cluster);
          acked = load.acked();
          load.verify(client);
        }
        // Wait for full replication, so that losing two brokers loses no records.
        Awaitility.await()
            .until(
                () ->
                    cluster.ids().stream().map(id -> highWatermark(cluster, id)).distinct().count()
                        == 1);
      }
      cluster.kill(2);
      cluster.kill(3);
      try (MillraceClient client = connect(cluster, 1)) {
        Admin admin = client.admin();
        Awaitility.await().until(() -> BrokerInternals.metadataLeader(cluster.broker(1)) == 0);
        recoverMetadata(cluster, admin);
        recoverPartition(cluster, admin);
      }
      assertThat(cluster.broker(1).metadata().state().losses()).hasSize(2);
      assertThat(cluster.broker(1).metadata().state().metadataGroup().soleSurvivor()).isNull();
      assertThat(cluster.broker(1).metadata().state().nextProducerId())
          .as("above any id that the lost brokers allocated")
          .isGreaterThan(1_000_000_000);
      for (int broker : List.of(2, 3)) {
        cluster.wipe(broker);
        cluster.start(broker);
      }
      awaitWhole(cluster, "orders");
      try (MillraceClient client = connect(cluster, 2)) {
        assertThat(
                get(client
                        .admin()
                        .listOffsets(
                            List.of(new TopicPartition("orders", 0)),
                            io.millrace.client.admin.OffsetSpec.latest()))
                    .values()
                    .iterator()
                    .next()
                    .offset())
            .isEqualTo(acked);
      }
    }
  }

  /** The other survivor is no longer a member, so it must learn of the recovery outside Raft. */
  @Test
  void otherSurvivorRejoinsRecoveredMetadataGroup() throws Exception {
    try (ClusterFixture cluster = ClusterFixture.builder().brokers(5).start()) {
      List.of(1, 2, 3).forEach(cluster::kill);
      try (MillraceClient client = connect(cluster, 4)) {
        Admin admin = client.admin();
        Awaitility.await().until(() -> BrokerInternals.metadataLeader(cluster.broker(4)) == 0);
        int chosen = get(ClusterOperations.of(admin).recoverGroup(4, of("", ""))).getChosen();
        get(ClusterOperations.of(admin).recoverGroup(chosen, of("", cluster.clusterId(), 1, 2, 3)));
        int other = 4 + 5 - chosen;
        Awaitility.await()
            .until(() -> BrokerInternals.metadataLeader(cluster.broker(other)) == chosen);
        get(admin.createTopic(TopicSpec.of("orders", 1, 1)));
        Awaitility.await()
            .until(() -> cluster.broker(other).metadata().state().topic("orders") != null);

        // It has rejoined as a learner. With two voters, its failure would stop the group.
        cluster.kill(other);
        try (MillraceClient remaining = connect(cluster, chosen)) {
          get(remaining.admin().deleteTopic("orders"));
        }
      }
    }
  }

  private static long highWatermark(ClusterFixture cluster, int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(status -> status.getTopic().equals("orders"))
        .findFirst()
        .orElseThrow()
        .getHighWatermark();
  }

  private static void recoverMetadata(ClusterFixture cluster, Admin admin) throws Exception {
    RecoverGroupResponse shown = get(ClusterOperations.of(admin).recoverGroup(1, of("", "")));
    assertThat(shown.getChosen()).isEqualTo(1);
    assertThat(shown.getHeldList()).hasSize(3);
    assertThatThrownBy(
            () -> get(ClusterOperations.of(admin).recoverGroup(1, of("", "another", 2, 3))))
        .hasMessageContaining("this is cluster " + cluster.clusterId());
    assertThatThrownBy(
            () -> get(ClusterOperations.of(admin).recoverGroup(1, of("", cluster.clusterId(), 2))))
        .hasMessageContaining("broker [3] is unreachable");
    get(ClusterOperations.of(admin).recoverGroup(1, of("", cluster.clusterId(), 2, 3)));
    assertThat(cluster.broker(1).leadsMetadata()).isTrue();
  }

  private static void recoverPartition(ClusterFixture cluster, Admin admin) throws Exception {
    get(ClusterOperations.of(admin).recoverGroup(1, of("orders", cluster.clusterId(), 2, 3)));
    Awaitility.await().until(() -> partition(cluster, 1, "orders").soleSurvivor() == null);
    assertThat(partition(cluster, 1, "orders").onBroker(2).generation()).isPositive();
  }

  @Test
  void corruptSurvivorKeepsRecordsBeforeCorruption() throws Exception {
    try (ClusterFixture cluster =
        ClusterFixture.builder().brokers(3).setting("scrub.interval.millis", 300).start()) {
      try (MillraceClient client = connect(cluster, 1)) {
        get(
            client
                .admin()
                .createTopic(
                    TopicSpec.builder("orders")
                        .partitions(1)
                        .replicas(3)
                        .segmentBytes(64 * 1024)
                        .build()));
        send(client, 200);
        Awaitility.await()
            .until(() -> cluster.ids().stream().allMatch(id -> highWatermark(cluster, id) == 200));
      }
      cluster.kill(2);
      cluster.kill(3);
      try (MillraceClient client = connect(cluster, 1)) {
        Admin admin = client.admin();
        Awaitility.await().until(() -> BrokerInternals.metadataLeader(cluster.broker(1)) == 0);
        recoverMetadata(cluster, admin);
        Path second = segments(cluster, 1, "orders").get(1);
        flip(second, 30_000);
        Awaitility.await()
            .until(() -> status(cluster, 1).getHealth() == ReplicaHealth.HEALTH_CORRUPT);
        Awaitility.await()
            .until(() -> status(cluster, 1).getResync().getStep().startsWith("waiting"));

        String text = get(ClusterOperations.of(admin).recoverGroup(1, of("orders", ""))).getText();
        Matcher kept =
            Pattern.compile(", offset (\\d+).*rest of the log is quarantined").matcher(text);
        assertThat(kept.find()).as(text).isTrue();
        long end = Long.parseLong(kept.group(1));
        assertThat(end).isBetween(60L, 130L);

        get(ClusterOperations.of(admin).recoverGroup(1, of("orders", cluster.clusterId(), 2, 3)));
        Awaitility.await().until(() -> partition(cluster, 1, "orders").soleSurvivor() == null);
        assertThat(send(client, 1)).as("offset of the next record").isEqualTo(end);
        assertThat(quarantinedFiles(cluster, 1, "orders")).isPositive();
      }
    }
  }

  @Test
  void onlyMetadataReplicaThatIsDamagedAtStartupWaitsForTheOperator() throws Exception {
    try (ClusterFixture cluster = ClusterFixture.builder().brokers(1).topic("orders", 1).start()) {
      cluster.stop(1);
      Path raft = cluster.dataDirectory(1).resolve("raft");
      try (var votes = HardStateStore.open(new LocalDisk(), raft, TestExecutors.of(1))) {
        votes.damage("meta-" + cluster.clusterId()).lostTail("an fsync failed");
      }
      cluster.start(1);
      Awaitility.await()
          .untilAsserted(
              () ->
                  assertThat(cluster.broker(1).replicaStatus())
                      .anyMatch(each -> each.getResync().getStep().contains("recover --metadata")));

      try (MillraceClient client = connect(cluster, 1)) {
        get(ClusterOperations.of(client.admin()).recoverGroup(1, of("", cluster.clusterId())));
        assertThat(send(client, 1)).isZero();
      }
    }
  }

  /** Sends each record in its own batch and returns the last offset. */
  private static long send(MillraceClient client, int count) throws Exception {
    long last = -1;
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < count; i++) {
        last = get(producer.send(ProducerRecord.of("orders", null, new byte[1000]))).offset();
      }
    }
    return last;
  }

  private static List<Path> segments(ClusterFixture cluster, int broker, String topic)
      throws IOException {
    String id = cluster.broker(broker).metadata().state().topic(topic).id().toString();
    Path directory = cluster.dataDirectory(broker).resolve("topics").resolve(id + "-0");
    try (Stream<Path> files = Files.list(directory)) {
      return files.filter(file -> file.toString().endsWith(".log")).sorted().toList();
    }
  }

  private static void flip(Path file, int position) throws IOException {
    try (RandomAccessFile open = new RandomAccessFile(file.toFile(), "rw")) {
      open.seek(position);
      int old = open.read();
      open.seek(position);
      open.write(old ^ 4);
    }
  }

  private static ReplicaStatus status(ClusterFixture cluster, int broker) {
    return cluster.broker(broker).replicaStatus().stream()
        .filter(status -> status.getTopic().equals("orders"))
        .findFirst()
        .orElseThrow();
  }

  @Test
  void rejectsRecoveryOfGroupWithQuorum() throws Exception {
    try (ClusterFixture cluster = ClusterFixture.builder().brokers(3).start();
        MillraceClient client = connect(cluster, 1)) {
      get(client.admin().createTopic(TopicSpec.of("orders", 1, 3)));
      assertThatThrownBy(
              () ->
                  get(
                      ClusterOperations.of(client.admin())
                          .recoverGroup(1, of("orders", cluster.clusterId(), 3))))
          .hasMessageContaining("is led by broker");
      assertThatThrownBy(
              () ->
                  get(
                      ClusterOperations.of(client.admin())
                          .recoverGroup(1, of("", cluster.clusterId()))))
          .hasMessageContaining("needs no recovery");
    }
  }

  @Test
  void rebuildsReplicaOnlyWithInSyncMajority() throws Exception {
    try (ClusterFixture cluster = ClusterFixture.builder().brokers(3).start();
        MillraceClient client = connect(cluster, 1)) {
      get(client.admin().createTopic(TopicSpec.of("orders", 1, 3)));
      get(client.admin().createTopic(TopicSpec.of("single", 1, 1)));
      TopicPartition orders = new TopicPartition("orders", 0);
      try (SteadyLoad load = new SteadyLoad(client, "orders")) {
        cluster.await("records", () -> load.acked() > 200);
        for (int broker : cluster.ids()) {
          get(ClusterOperations.of(client.admin()).rebuildReplica(orders, broker));
          awaitWhole(cluster, "orders");
          assertThat(quarantinedFiles(cluster, broker, "orders")).isPositive();
        }
        cluster.kill(3);
        assertThatThrownBy(
                () -> get(ClusterOperations.of(client.admin()).rebuildReplica(orders, 1)))
            .hasMessageContaining("only 1 of 3 replicas are in sync");
        load.stop(cluster);
        assertThat(load.failures()).isEmpty();
        load.verify(client);
      }
      int only =
          cluster
              .broker(1)
              .metadata()
              .state()
              .topic("single")
              .partition(0)
              .voters()
              .get(0)
              .broker();
      if (only != 3) {
        assertThatThrownBy(
                () ->
                    get(
                        ClusterOperations.of(client.admin())
                            .rebuildReplica(new TopicPartition("single", 0), only)))
            .hasMessageContaining("there are no others");
      }
    }
  }

  private static long quarantinedFiles(ClusterFixture cluster, int broker, String topic)
      throws IOException {
    String id = cluster.broker(broker).metadata().state().topic(topic).id().toString();
    Path directory = cluster.dataDirectory(broker).resolve("topics").resolve(id + "-0");
    try (Stream<Path> files = Files.walk(directory)) {
      return files
          .filter(path -> path.getParent().getFileName().toString().startsWith("aside-"))
          .filter(path -> path.toString().endsWith(".log"))
          .count();
    }
  }
}
