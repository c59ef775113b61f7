package io.millrace.cluster.membership;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.cluster.replication.SteadyLoad;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.embedded.ClusterFixture;
import io.millrace.simulation.platform.SimulatedDisk;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.AdminClient;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Changes the replication factor of a topic while a producer writes to it. */
class ReplicationFactorIT {

  private static final String TOPIC = "orders";

  private static TopicDescription setReplicas(Admin admin, int replicas) {
    return admin.alterTopic(TOPIC, TopicChange.builder().replicas(replicas).build()).join();
  }

  /** The metadata leader needs a moment to notice that a broker is back. */
  private static void setReplicasOnceBrokersAreUp(Admin admin, int replicas) {
    await().ignoreExceptions().until(() -> setReplicas(admin, replicas).replicas() == replicas);
  }

  /** Waits for the change to finish, and returns the partition's brokers. */
  private static List<Integer> awaitReplicas(Admin admin, int replicas) {
    return await()
        .ignoreExceptions()
        .until(
            () -> admin.describeTopic(TOPIC).join().partitions().get(0),
            partition -> !partition.reassigning() && partition.replicas().size() == replicas)
        .replicas()
        .stream()
        .map(TopicDescription.Replica::broker)
        .toList();
  }

  private static void awaitMoreAcks(ClusterFixture cluster, SteadyLoad load) throws Exception {
    int before = load.acked();
    cluster.await("more records", () -> load.acked() > before + 50);
  }

  private static void assertRejected(
      Admin admin, TopicChange.Builder change, ErrorCode code, String text) {
    assertThatThrownBy(admin.alterTopic(TOPIC, change.build())::join)
        .cause()
        .hasMessageContaining(text)
        .isInstanceOfSatisfying(MillraceException.class, e -> assertThat(e.code()).isEqualTo(code));
  }

  @Test
  void aTopicFromAClusterOfOneSurvivesTheLossOfThatBroker() throws Exception {
    try (ClusterFixture cluster = ClusterFixture.builder().brokers(1).start();
        MillraceClient client = cluster.connect()) {
      Admin admin = client.admin();
      admin.createTopic(TopicSpec.of(TOPIC, 1, 1)).join();
      try (SteadyLoad load = new SteadyLoad(client, TOPIC)) {
        awaitMoreAcks(cluster, load);
        cluster.join(2);
        cluster.join(3);

        setReplicasOnceBrokersAreUp(admin, 3);
        awaitReplicas(admin, 3);
        cluster.await(
            "three metadata voters",
            () ->
                cluster.broker(2).replicaStatus().stream()
                    .allMatch(replica -> replica.getMembersCount() == 3));
        cluster.kill(1);

        awaitMoreAcks(cluster, load);
        load.stop(cluster);
        assertThat(load.failures()).isEmpty();
        load.verify(client);
      }
    }
  }

  /** With one of the two new replicas as a voter, stopping its broker would stop the partition. */
  @Test
  void aPartitionStaysAvailableWhileItWaitsForANewReplica() throws Exception {
    try (ClusterFixture cluster = ClusterFixture.builder().brokers(3).start();
        MillraceClient client = cluster.connect()) {
      Admin admin = client.admin();
      admin.createTopic(TopicSpec.of(TOPIC, 1, 1)).join();
      int victim = awaitReplicas(admin, 1).get(0) % 3 + 1;
      try (SteadyLoad load = new SteadyLoad(client, TOPIC)) {
        awaitMoreAcks(cluster, load);
        assertThat(setReplicas(admin, 3).replicas()).isEqualTo(3);
        cluster.kill(victim);
        awaitMoreAcks(cluster, load);

        cluster.start(victim);
        awaitReplicas(admin, 3);
        assertThat(admin.describeTopic(TOPIC).join().durability()).startsWith("fsync=always");
        load.stop(cluster);
        load.verify(client);
      }
    }
  }

  /** The resync is too slow to finish, so the new replicas stay incomplete. */
  @Test
  void aReplicaThatIsStillCopyingIsNeitherReportedAsInSyncNorKept() throws Exception {
    var builder = ClusterFixture.builder().brokers(3).kafka();
    try (ClusterFixture cluster = builder.setting("resync.bytes.per.second", 65_536).start();
        MillraceClient client = cluster.connect();
        var kafka =
            AdminClient.create(Map.of("bootstrap.servers", cluster.kafkaBootstrapServers()))) {
      Admin admin = client.admin();
      admin.createTopic(TopicSpec.of(TOPIC, 1, 1)).join();
      int first = awaitReplicas(admin, 1).get(0);
      var producer = client.producer();
      for (int i = 0; i < 40; i++) {
        producer.send(ProducerRecord.of(TOPIC, new byte[900_000])).join();
      }

      assertThat(setReplicas(admin, 3).durability()).startsWith("Once the replication factor");
      var partition =
          await()
              .until(
                  () ->
                      kafka
                          .describeTopics(List.of(TOPIC))
                          .allTopicNames()
                          .get()
                          .get(TOPIC)
                          .partitions()
                          .get(0),
                  described -> described.replicas().size() == 3);
      assertThat(partition.isr()).extracting(Node::id).containsExactly(first);

      setReplicas(admin, 1);
      assertThat(awaitReplicas(admin, 1)).containsExactly(first);
    }
  }

  /** The move replaces the leader with a replica that needs several seconds to copy the log. */
  @Test
  void loweringTheFactorWhileTheLeaderIsBeingMovedAwayLosesNothing() throws Exception {
    var builder = ClusterFixture.builder().brokers(5).kafka();
    try (ClusterFixture cluster = builder.setting("resync.bytes.per.second", 262_144).start();
        MillraceClient client = cluster.connect();
        var kafka =
            AdminClient.create(Map.of("bootstrap.servers", cluster.kafkaBootstrapServers()))) {
      Admin admin = client.admin();
      kafka.createTopics(List.of(new NewTopic(TOPIC, Map.of(0, List.of(1, 2, 3))))).all().get();
      var producer = client.producer();
      for (int i = 0; i < 3; i++) {
        producer.send(ProducerRecord.of(TOPIC, new byte[900_000])).join();
      }
      int leader = admin.describeTopic(TOPIC).join().partitions().get(0).leader();
      var target = Stream.of(4, 1, 2, 3).filter(broker -> broker != leader).toList();
      var partition = new TopicPartition(TOPIC, 0);
      var move = Map.of(partition, Optional.of(new NewPartitionReassignment(target)));
      kafka.alterPartitionReassignments(move).all().get();

      setReplicas(admin, 1);

      assertThat(awaitReplicas(admin, 1)).isSubsetOf(target);
      assertThat(producer.send(ProducerRecord.of(TOPIC, new byte[1])).join().offset()).isEqualTo(3);
    }
  }

  /**
   * A change writes two entries: the joint configuration, and then the new one. The second write
   * takes long enough for the followers to get that entry, and then fails.
   */
  @Test
  void leaderThatLosesTheEntryWhichRemovesItsFollowersIsElectedAgain() throws Exception {
    var disks = Map.of(1, new SimulatedDisk(1), 2, new SimulatedDisk(2), 3, new SimulatedDisk(3));
    try (ClusterFixture cluster = ClusterFixture.builder().brokers(3).disks(disks::get).start();
        MillraceClient client = cluster.connect()) {
      Admin admin = client.admin();
      admin.createTopic(TopicSpec.of(TOPIC, 1, 3)).join();
      client.producer().send(ProducerRecord.of(TOPIC, new byte[1])).join();
      int leader = awaitReplicas(admin, 3).get(0);
      cluster.moveLeader(TOPIC, 0, leader);
      Path topics = cluster.dataDirectory(leader).resolve("topics");
      var writes = new AtomicInteger();
      disks
          .get(leader)
          .failNextWriteTo(
              file -> {
                boolean isSegment = file.startsWith(topics) && file.toString().endsWith(".log");
                boolean fails = isSegment && writes.incrementAndGet() == 2;
                LockSupport.parkNanos(fails ? TimeUnit.MILLISECONDS.toNanos(300) : 0);
                return fails;
              });

      setReplicas(admin, 1);

      assertThat(awaitReplicas(admin, 1)).containsExactly(leader);
      assertThat(writes).hasValue(2);
      assertThat(client.producer().send(ProducerRecord.of(TOPIC, new byte[1])).join().offset())
          .isEqualTo(1);
    }
  }

  @Test
  void rejectsAReplicationFactorThatTheClusterCannotHold() throws Exception {
    try (ClusterFixture cluster = ClusterFixture.builder().brokers(3).start();
        MillraceClient client = cluster.connect()) {
      Admin admin = client.admin();
      admin.createTopic(TopicSpec.of(TOPIC, 1, 1)).join();

      var five = TopicChange.builder().replicas(5).set("retention-time", "1000");
      assertRejected(admin, five, ErrorCode.NOT_ENOUGH_BROKERS, "replicas 5 need as many");
      for (int invalid : List.of(-1, 0, 2, 7)) {
        var change = TopicChange.builder().replicas(invalid);
        assertRejected(admin, change, ErrorCode.INVALID_SETTING, "must be 1, 3 or 5");
      }
      var both = TopicChange.builder().replicas(3).partitions(2);
      assertRejected(admin, both, ErrorCode.INVALID_SETTING, "one after the other");

      TopicDescription unchanged = admin.describeTopic(TOPIC).join();
      assertThat(unchanged.replicas()).isEqualTo(1);
      assertThat(unchanged.overridden()).isEmpty();
    }
  }

  /** The delay puts the crash into different steps of the change. */
  @ParameterizedTest
  @ValueSource(ints = {0, 20, 60})
  @Tag("faults")
  void goingToThreeReplicasAndBackSurvivesACrashOfAnyBroker(int acksBeforeCrash) throws Exception {
    try (ClusterFixture cluster = ClusterFixture.builder().brokers(3).start();
        MillraceClient client = cluster.connect()) {
      Admin admin = client.admin();
      admin.createTopic(TopicSpec.of(TOPIC, 1, 1)).join();
      try (SteadyLoad load = new SteadyLoad(client, TOPIC)) {
        for (int victim : cluster.ids()) {
          for (int replicas : List.of(3, 1)) {
            awaitMoreAcks(cluster, load);
            setReplicasOnceBrokersAreUp(admin, replicas);
            int crashAt = load.acked() + acksBeforeCrash;
            cluster.await("the moment of the crash", () -> load.acked() >= crashAt);
            cluster.kill(victim);
            cluster.start(victim);
            awaitReplicas(admin, replicas);
          }
        }
        awaitMoreAcks(cluster, load);
        load.stop(cluster);
        load.verify(client);
      }
    }
  }
}
