package io.millrace.cluster.kafka;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.BrokerInternals;
import io.millrace.client.MillraceClient;
import io.millrace.client.serialization.Serdes;
import io.millrace.embedded.ClusterFixture;
import io.millrace.embedded.EmbeddedCluster;
import io.millrace.embedded.EmbeddedMillrace;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.AlterPartitionReassignmentsOptions;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewPartitions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.admin.QuorumInfo;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.ElectionType;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigResource;
import org.apache.kafka.common.errors.InvalidReplicationFactorException;
import org.apache.kafka.common.message.DescribeQuorumRequestData;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** What Kafka's clients see of replicas, and of a partition that has lost its only one. */
@EmbeddedMillrace(settings = "num.partitions=4", topics = "orders", partitions = 1)
class KafkaOperationsIT {

  private static ClusterFixture cluster;
  private static Admin admin;

  @BeforeAll
  static void connect(EmbeddedCluster started) {
    cluster = ClusterFixture.of(started);
    admin = Admin.create(Map.of("bootstrap.servers", cluster.kafkaBootstrapServers()));
  }

  @AfterAll
  static void disconnect() {
    admin.close();
  }

  @Test
  void givesAnOddNumberOfReplicasAndHonoursAnAssignment() throws Exception {
    var even = new NewTopic("even", Optional.empty(), Optional.of((short) 2));
    var created =
        admin.createTopics(
            List.of(even, new NewTopic("placed", Map.of(0, List.of(3, 1), 1, List.of(2, 3)))));
    assertThat(created.replicationFactor("even").get()).isEqualTo(3);
    assertThat(created.numPartitions("even").get()).isEqualTo(4);
    created.all().get();
    admin
        .createPartitions(Map.of("placed", NewPartitions.increaseTo(3, List.of(List.of(1, 3, 2)))))
        .all()
        .get();

    await()
        .untilAsserted(
            () ->
                assertThat(replicasOf("placed"))
                    .containsExactly(List.of(3, 1, 2), List.of(2, 3, 1), List.of(1, 3, 2)));
    var strict = new NewTopic("strict", 1, (short) 3).configs(Map.of("min.insync.replicas", "3"));
    assertThatThrownBy(admin.createTopics(List.of(strict)).all()::get)
        .hasMessageContaining("use at most 2");
  }

  @Test
  void aNewPartitionIsNeverReportedWithoutALeader() throws Exception {
    var created = admin.createTopics(List.of(new NewTopic("fresh", 20, (short) 3))).all();
    // The first client's connection is busy until the elections are over.
    try (Admin other = Admin.create(Map.of("bootstrap.servers", cluster.kafkaBootstrapServers()))) {
      var partitions =
          await()
              .pollInterval(Duration.ofMillis(1))
              .ignoreExceptions()
              .until(
                  () -> other.describeTopics(List.of("fresh")).allTopicNames().get().get("fresh"),
                  Objects::nonNull)
              .partitions();
      assertThat(partitions).hasSize(20).allMatch(partition -> partition.leader() != null);
    }
    created.get();
  }

  @Test
  void movesAReplicaWithItsRecords() throws Exception {
    var partition = new TopicPartition("moved", 0);
    admin.createTopics(List.of(new NewTopic("moved", Map.of(0, List.of(1))))).all().get();
    send(partition);

    admin
        .alterPartitionReassignments(
            Map.of(partition, Optional.of(new NewPartitionReassignment(List.of(2)))))
        .all()
        .get();

    awaitReplicas("moved", List.of(2));
    var directory =
        admin.describeLogDirs(List.of(2)).allDescriptions().get().get(2).values().iterator().next();
    assertThat(directory.replicaInfos().get(partition).size()).isPositive();
    assertThat(
            admin
                .listOffsets(Map.of(partition, OffsetSpec.maxTimestamp()))
                .partitionResult(partition)
                .get()
                .offset())
        .isZero();
  }

  @Test
  void aReassignmentChangesTheReplicationFactorUnlessTheRequestForbidsIt() throws Exception {
    var partition = new TopicPartition("resized", 0);
    admin.createTopics(List.of(new NewTopic("resized", Map.of(0, List.of(1))))).all().get();
    send(partition);
    var two = Map.of(partition, Optional.of(new NewPartitionReassignment(List.of(1, 2))));
    var sameSize = new AlterPartitionReassignmentsOptions().allowReplicationFactorChange(false);
    assertThatThrownBy(admin.alterPartitionReassignments(two, sameSize).all()::get)
        .hasCauseInstanceOf(InvalidReplicationFactorException.class);

    admin.alterPartitionReassignments(two).all().get();
    awaitReplicas("resized", List.of(1, 2, 3));

    var one = Map.of(partition, Optional.of(new NewPartitionReassignment(List.of(3))));
    admin.alterPartitionReassignments(one).all().get();
    awaitReplicas("resized", List.of(3));
    var latest = admin.listOffsets(Map.of(partition, OffsetSpec.latest()));
    assertThat(latest.partitionResult(partition).get().offset()).isEqualTo(1);
  }

  private static void awaitReplicas(String topic, List<Integer> brokers) {
    await()
        .until(
            () ->
                replicasOf(topic).equals(List.of(brokers))
                    && admin.listPartitionReassignments().reassignments().get().isEmpty());
  }

  @Test
  void electsThePreferredLeader() throws Exception {
    var partition = new TopicPartition("led", 0);
    admin.createTopics(List.of(new NewTopic("led", Map.of(0, List.of(1, 2, 3))))).all().get();
    admin
        .alterPartitionReassignments(
            Map.of(partition, Optional.of(new NewPartitionReassignment(List.of(3, 2, 1)))))
        .all()
        .get();

    // An election fails while the preferred replica lags.
    await()
        .until(
            () ->
                admin.electLeaders(ElectionType.PREFERRED, Set.of(partition)).partitions().get()
                        != null
                    && cluster.leaderOf("led", 0) == 3);
  }

  @Test
  void describesTheQuorumAndTheVersion() throws Exception {
    QuorumInfo quorum = admin.describeMetadataQuorum().quorumInfo().get();

    assertThat(quorum.leaderId()).isEqualTo(BrokerInternals.metadataLeader(cluster.broker(1)));
    assertThat(quorum.voters()).hasSize(3).allMatch(voter -> voter.logEndOffset() > 0);
    assertThat(quorum.nodes()).containsOnlyKeys(1, 2, 3);
    assertThat(quorum.nodes().get(2).endpoints().get(0).port())
        .isEqualTo(cluster.broker(2).kafkaAddress().port());
    assertThat(admin.describeFeatures().featureMetadata().get().finalizedFeatures())
        .containsKey("metadata.version");
  }

  @Test
  void olderVersionsOmitEpochsAndNodes() throws Exception {
    admin.createTopics(List.of(new NewTopic("versions", Map.of(0, List.of(1))))).all().get();
    try (var socket = new KafkaSocket(cluster, 1)) {
      for (int version = 1; version <= 4; version++) {
        var response = socket.callUntilFinal(KafkaMessages.listOffsets("versions", 0, -1), version);
        assertThat(response.errorCounts()).containsOnlyKeys(Errors.NONE);
      }
      assertThat(socket.callUntilFinal(new DescribeQuorumRequestData(), 1).errorCounts())
          .containsOnlyKeys(Errors.NONE);
    }
  }

  @Test
  void describesTheAdvertisedListener() throws Exception {
    var broker = new ConfigResource(ConfigResource.Type.BROKER, "2");
    var configs = admin.describeConfigs(List.of(broker)).all().get().get(broker);

    assertThat(configs.get("advertised.listeners").value())
        .isEqualTo("PLAINTEXT://" + cluster.broker(2).kafkaAddress());
  }

  @Test
  void nativeAdminManagesAGroupWithAFreeFormName() throws Exception {
    String group = "shop::Order Service/1";
    admin
        .alterConsumerGroupOffsets(
            group, Map.of(new TopicPartition("orders", 0), new OffsetAndMetadata(0)))
        .all()
        .get();

    try (var client = MillraceClient.connect(cluster.bootstrapServers())) {
      client.admin().groups().describe(group).join();
      client.admin().groups().delete(group, false).join();
    }

    assertThat(admin.listConsumerGroupOffsets(group).partitionsToOffsetAndMetadata().get())
        .isEmpty();
  }

  @Test
  void anUnavailablePartitionStopsNeitherOtherGroupsNorTheRestOfItsOwn() throws Exception {
    int coordinator =
        await().until(() -> BrokerInternals.metadataLeader(cluster.broker(1)), id -> id != 0);
    int victim = coordinator % 3 + 1;
    var up = new TopicPartition("scratch", 0);
    var down = new TopicPartition("scratch", 1);
    var orders = new TopicPartition("orders", 0);
    admin
        .createTopics(
            List.of(new NewTopic("scratch", Map.of(0, List.of(coordinator), 1, List.of(victim)))))
        .all()
        .get();
    send(up);
    var start = new OffsetAndMetadata(0);
    admin.alterConsumerGroupOffsets("unrelated", Map.of(orders, start)).all().get();
    for (String group : List.of("resuming", "resuming-consumer")) {
      admin.alterConsumerGroupOffsets(group, Map.of(up, start, down, start)).all().get();
    }

    cluster.kill(victim);
    try {
      assertThat(admin.listConsumerGroupOffsets("unrelated").partitionsToOffsetAndMetadata().get())
          .isEqualTo(Map.of(orders, start));
      admin.deleteConsumerGroups(List.of("unrelated")).all().get();
      for (String group : List.of("resuming", "new", "resuming-consumer", "new-consumer")) {
        try (var consumer = consumer(group)) {
          consumer.subscribe(List.of("scratch"));
          assertThat(consumer.poll(Duration.ofMinutes(2))).as(group).hasSize(1);
          consumer.commitSync();
        }
      }
    } finally {
      cluster.start(victim);
    }
  }

  @Test
  void nativeConsumerIgnoresAnOffsetBeyondTheEnd() throws Exception {
    var partition = new TopicPartition("beyond", 0);
    admin.createTopics(List.of(new NewTopic("beyond", 1, (short) 3))).all().get();
    send(partition);
    var beyond = Map.of(partition, new OffsetAndMetadata(13, Optional.of(1), "note"));
    admin.alterConsumerGroupOffsets("beyond", beyond).all().get();
    assertThat(admin.listConsumerGroupOffsets("beyond").partitionsToOffsetAndMetadata().get())
        .isEqualTo(beyond);

    try (var client = MillraceClient.connect(cluster.bootstrapServers())) {
      var received = new CompletableFuture<Long>();
      client.subscribe(
          io.millrace.client.consumer.ConsumerConfig.builder("beyond", "beyond").build(),
          Serdes.string(),
          Serdes.string(),
          record -> received.complete(record.offset()));
      assertThat(received.get()).isZero();
    }
  }

  private static List<List<Integer>> replicasOf(String topic) throws Exception {
    return admin
        .describeTopics(List.of(topic))
        .allTopicNames()
        .get()
        .get(topic)
        .partitions()
        .stream()
        .map(partition -> partition.replicas().stream().map(Node::id).toList())
        .toList();
  }

  private static void send(TopicPartition partition) throws Exception {
    Map<String, Object> config = Map.of("bootstrap.servers", cluster.kafkaBootstrapServers());
    try (var producer =
        new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
      producer
          .send(new ProducerRecord<>(partition.topic(), partition.partition(), null, "x"))
          .get();
    }
  }

  private static KafkaConsumer<String, String> consumer(String group) {
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers",
            cluster.kafkaBootstrapServers(),
            "group.id",
            group,
            "group.protocol",
            group.endsWith("-consumer") ? "consumer" : "classic",
            "auto.offset.reset",
            "earliest");
    return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
  }
}
