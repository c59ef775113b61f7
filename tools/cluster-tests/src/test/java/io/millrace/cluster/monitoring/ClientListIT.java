package io.millrace.cluster.monitoring;

import static io.millrace.client.serialization.Serdes.string;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.cluster.security.RawSession;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClientList;
import io.millrace.protocol.frame.ApiKind;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.function.Predicate;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Who the brokers say is connected, and what they say it does. */
class ClientListIT {

  private static final String VALUE = "x".repeat(10_000);

  private static ClusterFixture cluster;

  private final String topic = "t" + UUID.randomUUID();

  @BeforeAll
  static void start() throws IOException {
    cluster = ClusterFixture.builder().brokers(3).kafka().setting("max.connections", 2_000).start();
  }

  @AfterAll
  static void stop() throws IOException {
    cluster.close();
  }

  @BeforeEach
  void createTopic() {
    cluster.client().admin().createTopic(TopicSpec.of(topic, 3, 3)).join();
  }

  private static ClientList list(String topic) throws InterruptedException {
    return ClientList.fetch(cluster.client().admin(), topic, Duration.ofMinutes(1));
  }

  /** Repeats a step, because only the last seconds count. */
  private ClientList.Client awaitClient(
      String id, Runnable step, Predicate<ClientList.Client> condition) {
    return await()
        .until(
            () -> {
              step.run();
              return list(topic).clients().stream()
                  .filter(each -> each.clientId().equals(id) && condition.test(each))
                  .findFirst()
                  .orElse(null);
            },
            found -> found != null);
  }

  private static MillraceClient connect(String id) {
    return MillraceClient.connect(
        ClientConfig.builder(cluster.bootstrapServers()).clientId(id).build());
  }

  private void write(MillraceClient client) {
    try (var producer = client.producer(string(), string())) {
      for (int partition = 0; partition < 3; partition++) {
        producer.send(ProducerRecord.of(topic, partition, "key", VALUE));
      }
    }
  }

  @Test
  void nativeClientIsOneRowForAllBrokersWithItsWritesReadsAndJobs() {
    cluster.client().admin().declareQueue(QueueSpec.builder(topic + "-q", topic).build()).join();
    try (var writer = connect("writer");
        var auditor = connect("auditor");
        var worker = connect("worker");
        var reader = auditor.reader()) {
      reader.assignAll(topic);
      worker.subscribeQueue(QueueConsumerConfig.builder(topic + "-q").build(), job -> {});
      Runnable step =
          () -> {
            write(writer);
            reader.poll(Duration.ofMillis(10));
          };

      var written = awaitClient("writer", step, each -> each.writtenBytes() > VALUE.length() / 10);
      assertThat(written.connections()).isGreaterThanOrEqualTo(3);
      assertThat(written.readBytes()).isZero();
      assertThat(written.writtenRecords()).isBetween(1L, 1 + written.writtenBytes() / 10_000);
      assertThat(written.topics()).containsExactly(topic);
      assertThat(written.software()).startsWith("millrace-java");
      for (String id : List.of("auditor", "worker")) {
        var read = awaitClient(id, step, each -> each.readRecords() > 0);
        assertThat(read.readBytes()).isGreaterThan(VALUE.length() / 10);
        assertThat(read.writtenBytes()).isZero();
      }
    }
  }

  @Test
  void kafkaClientsAreNamedWithTheirSoftware() {
    String servers = cluster.kafkaBootstrapServers();
    try (var producer =
            new KafkaProducer<>(
                Map.<String, Object>of("bootstrap.servers", servers, "client.id", "shop"),
                new StringSerializer(),
                new StringSerializer());
        var consumer =
            new KafkaConsumer<>(
                Map.<String, Object>of("bootstrap.servers", servers, "client.id", "search"),
                new StringDeserializer(),
                new StringDeserializer())) {
      consumer.assign(List.of(new TopicPartition(topic, 0)));
      Runnable step =
          () -> {
            producer.send(
                new org.apache.kafka.clients.producer.ProducerRecord<>(topic, 0, "", VALUE));
            consumer.poll(Duration.ofMillis(10));
          };

      var shop = awaitClient("shop", step, each -> each.writtenRecords() > 0);
      assertThat(shop.protocol()).isEqualTo("kafka");
      assertThat(shop.software()).startsWith("apache-kafka-java ");
      assertThat(awaitClient("search", step, each -> each.readRecords() > 0).writtenBytes())
          .isZero();
    }
  }

  @Test
  void clientThatConnectsAnewForEachWriteIsListed() {
    Runnable script =
        () -> {
          try (var client = connect("cron")) {
            write(client);
          }
        };

    var cron = awaitClient("cron", script, each -> each.connections() == 0);

    assertThat(cron.writtenBytes()).isPositive();
    assertThat(cron.address()).isEqualTo("127.0.0.1");
  }

  @Test
  @Tag("faults")
  void busyClientIsFirstOfMoreThanTheLimitAndFadesWhenItStops() throws Exception {
    List<RawSession> idle = new ArrayList<>();
    try (var flooder = connect("zz-flooder")) {
      for (int i = 0; i < 1_100; i++) {
        idle.add(RawSession.open(cluster, 1));
        String id = "idle-" + i + "x".repeat(500);
        idle.get(i).call(ApiKind.HELLO, "context { client_id: '%s' } max_version: 1".formatted(id));
      }

      await()
          .until(
              () -> {
                write(flooder);
                return list("").clients().get(0).clientId().equals("zz-flooder");
              });

      assertThat(list("").truncated()).isTrue();
      assertThat(list("").clients()).allMatch(each -> each.clientId().length() <= 128);
      await().until(() -> list(topic).clients().isEmpty());
    } finally {
      for (RawSession session : idle) {
        session.close();
      }
    }
  }
}
