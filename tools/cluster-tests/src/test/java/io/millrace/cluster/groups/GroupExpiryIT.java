package io.millrace.cluster.groups;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.BrokerInternals;
import io.millrace.broker.common.EventLog;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.common.DeadLetterNames;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Which groups expire when memory is short. Each partition of the topic has another leader. */
class GroupExpiryIT {

  private ClusterFixture cluster;
  private MillraceClient client;

  private void start(int brokers, int replicas, String scarceMemory, long retentionMillis)
      throws Exception {
    cluster =
        ClusterFixture.builder()
            .brokers(brokers)
            .kafka()
            .setting(scarceMemory, 64 * brokers + "KiB") // Each leader's share is 64 KiB.
            .setting("offset.retention.millis", retentionMillis)
            .start();
    client = cluster.connect();
    client.admin().createTopic(TopicSpec.of("orders", brokers, replicas)).join();
  }

  @AfterEach
  void stop() throws Exception {
    client.close();
    cluster.close();
  }

  @Test
  void onlyTheLongestIdleGroupsExpireWhenAnotherBrokerThanTheCoordinatorIsShort() throws Exception {
    start(3, 1, "offset.memory.bytes", 1);
    int full = cluster.broker(cluster.leaderOf("orders", 0)).leadsMetadata() ? 1 : 0;
    assertThat(cluster.leaderOf("orders", 2)).isNotEqualTo(cluster.leaderOf("orders", full));
    List<String> kept =
        List.of(
            DeadLetterNames.PROGRESS_GROUP,
            "native",
            "classic",
            "consumer",
            "staged",
            "left",
            "elsewhere");
    kept.forEach(group -> commit(group, full));
    client.subscribe(ConsumerConfig.builder("native", "quiet").build(), record -> {});
    var leaving = client.subscribe(ConsumerConfig.builder("left", "quiet").build(), record -> {});
    try (var classic = kafkaConsumer("classic", "classic");
        var consumer = kafkaConsumer("consumer", "consumer");
        var assigned = kafkaConsumer("staged", "classic");
        var producer =
            new KafkaProducer<>(
                Map.of(
                    "bootstrap.servers", cluster.kafkaBootstrapServers(), "transactional.id", "t"),
                new StringSerializer(),
                new StringSerializer())) {
      join(classic);
      join(consumer);
      cluster.await(
          "four members", () -> groups().stream().mapToInt(GroupAdmin.Group::members).sum() == 4);
      producer.initTransactions();
      producer.beginTransaction();
      producer.sendOffsetsToTransaction(kafkaOffset(2), assigned.groupMetadata());
      IntStream.range(0, 20).forEach(i -> commit(throwAway(i), full));
      commit("elsewhere", 2);
      leaving.close();

      // Half of the memory holds 22 of them beside the others.
      IntStream.range(20, 25).forEach(i -> commit(throwAway(i), full));
      cluster.await("three expiries", () -> groups().size() <= kept.size() + 22);

      assertThat(groups())
          .extracting(GroupAdmin.Group::name)
          .containsAll(kept)
          .doesNotContain(throwAway(0))
          .hasSize(kept.size() + 22);
      cluster.await("an event for each", () -> expiries().size() == 3);
    }
  }

  /** Deleting a group from a partition that the broker only follows would not help it. */
  @Test
  void leaderThatIsShortOfItsShareKeepsTheGroupsOfOtherLeaders() throws Exception {
    start(3, 3, "offset.memory.bytes", 1);
    for (int partition = 0; partition < 3; partition++) {
      cluster.moveLeader("orders", partition, partition + 1);
    }
    commit("monthly", 1);

    IntStream.range(0, 30).forEach(i -> commit(throwAway(i), 0));

    cluster.await("expiries", () -> groups().size() < 28);
    assertThat(groups()).extracting(GroupAdmin.Group::name).contains("monthly");
  }

  @Test
  void kafkaGroupsThatFillTheMetadataExpireAfterTheRetentionTime() throws Exception {
    Duration retention = Duration.ofSeconds(2);
    start(1, 1, "group.memory.bytes", retention.toMillis());
    long startNanos = System.nanoTime();
    // Half of the memory holds nine.
    for (int i = 0; i < 10; i++) {
      try (var consumer = kafkaConsumer("run-" + i, "classic")) {
        consumer.commitSync(kafkaOffset(0));
      }
    }

    cluster.await("an expiry", () -> groups().size() < 10 && !expiries().isEmpty());

    assertThat(Duration.ofNanos(System.nanoTime() - startNanos)).isGreaterThanOrEqualTo(retention);
    assertThat(expiries()).singleElement().asString().startsWith("Expired group run-0 ");
  }

  /** Returns a name that makes an offset take about 1,330 bytes. */
  private static String throwAway(int run) {
    return "x".repeat(500) + run;
  }

  private void commit(String group, int partition) {
    client
        .admin()
        .markProcessed(group, new TopicPartition("orders", partition), 0, List.of())
        .join();
  }

  private List<GroupAdmin.Group> groups() {
    return client.admin().groups().list().join().groups();
  }

  private List<String> expiries() {
    return BrokerInternals.events(cluster.broker(1)).stream()
        .map(EventLog.Event::message)
        .filter(message -> message.startsWith("Expired group"))
        .toList();
  }

  private void join(KafkaConsumer<String, String> consumer) {
    consumer.subscribe(List.of("orders"));
    while (consumer.assignment().isEmpty()) {
      consumer.poll(Duration.ofMillis(20));
    }
  }

  private KafkaConsumer<String, String> kafkaConsumer(String group, String protocol) {
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers",
            cluster.kafkaBootstrapServers(),
            "group.id",
            group,
            "group.protocol",
            protocol,
            "enable.auto.commit",
            false,
            "fetch.max.wait.ms",
            20);
    return new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
  }

  private static Map<org.apache.kafka.common.TopicPartition, OffsetAndMetadata> kafkaOffset(
      int partition) {
    return Map.of(
        new org.apache.kafka.common.TopicPartition("orders", partition), new OffsetAndMetadata(0));
  }
}
