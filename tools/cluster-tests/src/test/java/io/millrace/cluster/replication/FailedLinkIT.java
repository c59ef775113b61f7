package io.millrace.cluster.replication;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.serialization.Serdes;
import io.millrace.cluster.kafka.KafkaSocket;
import io.millrace.embedded.ClusterFixture;
import io.millrace.protocol.message.MetadataRequest;
import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.message.MetadataRequestData;
import org.apache.kafka.common.message.MetadataResponseData;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;

/**
 * The link between the metadata leader and another broker stays down. Each of the two leads a
 * partition, and both reach the third broker.
 */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class FailedLinkIT {
  private ClusterFixture cluster;
  private MillraceClient client;
  private int first;
  private int second;

  @BeforeAll
  void cutOneLink() throws Exception {
    cluster =
        ClusterFixture.builder()
            .kafka()
            .topic("jobs", 1)
            .topic("growing", 2)
            .topic("orders", 2)
            .start();
    client =
        MillraceClient.connect(
            ClientConfig.builder(cluster.bootstrap())
                .requestTimeout(Duration.ofMillis(ClusterFixture.WAIT_MILLIS))
                .build());
    client.admin().queues().create(QueueSpec.builder("work", "jobs").build()).join();
    first = cluster.coordinator();
    second = first % 3 + 1;
    cluster.moveLeader("jobs", 0, first);
    cluster.moveLeader("jobs.work.dlq", 0, second);
    for (String topic : List.of("growing", "orders")) {
      cluster.moveLeader(topic, 0, first);
      cluster.moveLeader(topic, 1, second);
    }
    cluster.blockOneWay(first, second);
    cluster.blockOneWay(second, first);
    await().until(cluster::coordinator, id -> id != first && id != second);
  }

  @AfterAll
  void stop() throws IOException {
    client.close();
    cluster.close();
  }

  @Test
  void deadLetterIsRelayed() {
    try (var producer = client.producer(Serdes.string(), Serdes.string());
        var worker = client.queueConsumer(QueueConsumerConfig.builder("work").build())) {
      producer.send(ProducerRecord.of("jobs", "bad")).join();
      worker.poll(Duration.ofMillis(ClusterFixture.WAIT_MILLIS)).get(0).reject("invalid").join();
    }

    await()
        .until(() -> client.admin().queues().describe("work").join().counts().deadLettered() == 1);
  }

  @Test
  void topicGrowsAndBothEndsLearnTheNewLeaders() {
    client.admin().alterTopic("growing", TopicChange.builder().partitions(6).build()).join();

    var request = MetadataRequest.newBuilder().addTopics("growing").build();
    for (int broker : List.of(first, second)) {
      await()
          .untilAsserted(
              () ->
                  assertThat(
                          cluster
                              .broker(broker)
                              .metadata()
                              .describe(request)
                              .getTopics(0)
                              .getPartitionsList())
                      .hasSize(6)
                      .noneMatch(each -> each.getLeader() == 0));
    }
  }

  @Test
  void kafkaClientsStillLearnOfTheOtherEnd() throws IOException {
    for (int broker : List.of(first, second)) {
      try (var socket = new KafkaSocket(cluster, broker)) {
        var response = (MetadataResponseData) socket.call(new MetadataRequestData(), 1).data();
        assertThat(response.brokers()).hasSize(3);
      }
    }
  }

  @Test
  void transactionCommitsOffsetsAtBothEnds() {
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers",
            cluster.kafkaBootstrapServers(),
            "transactional.id",
            "t",
            "group.id",
            "billing");
    var offsets =
        Map.of(
            new TopicPartition("orders", 0),
            new OffsetAndMetadata(0),
            new TopicPartition("orders", 1),
            new OffsetAndMetadata(0));
    try (var producer =
            new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
        var consumer =
            new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      producer.initTransactions();
      producer.beginTransaction();
      producer.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
      producer.commitTransaction();

      assertThat(consumer.committed(offsets.keySet())).isEqualTo(offsets);
    }
  }
}
