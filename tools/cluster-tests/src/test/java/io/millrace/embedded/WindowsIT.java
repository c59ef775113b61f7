package io.millrace.embedded;

import static io.millrace.client.serialization.Serdes.string;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.protocol.message.ReplicaStatus;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.security.scram.ScramLoginModule;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Runs a cluster with all its modules on a {@linkplain StrictWindows simulated} Windows disk. */
class WindowsIT {

  private static final String PASSWORD = "secret-of-admin";

  /** A server would send a response of this size with zero copy. */
  private static final String LARGE = "x".repeat(40_000);

  private static StrictWindows windows;
  private static EmbeddedCluster cluster;
  private static MillraceClient client;
  private static Producer<String, String> producer;

  @BeforeAll
  static void start() throws IOException {
    windows = new StrictWindows();
    cluster =
        EmbeddedCluster.builder()
            .directory(windows.getPath("C:\\Users\\Anna Berg\\Temp"))
            .admin("admin", PASSWORD)
            .kafka()
            .http()
            .setting("retention.check.interval.millis", 100)
            .setting("segment.delete.delay.millis", 100)
            .start();
    client =
        MillraceClient.connect(
            ClientConfig.builder(cluster.bootstrap()).credentials("admin", PASSWORD).build());
    producer = client.producer(string(), string());
  }

  @AfterAll
  static void stop() throws IOException {
    client.close();
    cluster.close();
    assertThat(windows.denied()).isEmpty();
    assertThat(windows.openFiles())
        .as("files that would keep the directory from being deleted")
        .isEmpty();
    windows.close();
  }

  @Test
  void recordsSurviveEveryWayOfStopping() throws IOException {
    create(TopicSpec.builder("orders"));
    send("orders", "first");
    int victim = cluster.leaderOf("orders", 0);
    cluster.kill(victim);
    assertThat(cluster.broker(victim % 3 + 1).faults().isStopped(victim)).isTrue();
    send("orders", "killed");
    cluster.start(victim);
    awaitReplicas("orders", replica -> replica.getHighWatermark() == 2);

    cluster.powerLoss();
    assertThat(windows.openFiles()).isEmpty();
    for (int id : cluster.ids()) {
      cluster.start(id);
    }
    send("orders", "restarted");
    awaitReplicas("orders", replica -> replica.getHighWatermark() == 3);

    cluster.stop(victim);
    cluster.wipe(victim);
    cluster.start(victim);
    send("orders", "wiped");
    awaitReplicas("orders", replica -> replica.getHighWatermark() == 4);
    assertThat(readWithKafka("orders", 4)).containsExactly("first", "killed", "restarted", "wiped");
  }

  @Test
  void retentionAndTopicDeletionRemoveFiles() throws IOException {
    String name = create(TopicSpec.builder("events").segmentBytes(64 << 10));
    for (int i = 0; i < 5; i++) {
      send("events", LARGE);
    }
    assertThat(readWithKafka("events", 5)).containsOnly(LARGE);
    awaitReplicas("events", replica -> replica.getHighWatermark() == 5);
    Path topics = cluster.dataDirectory(1).resolve("topics");
    Path oldest = list(topics.resolve(name), ".log").get(0);

    client
        .admin()
        .alterTopic("events", TopicChange.builder().retention(Duration.ofSeconds(1)).build())
        .join();
    await().until(() -> Files.notExists(oldest));

    client.admin().deleteTopic("events").join();
    await().until(() -> list(topics, name).isEmpty());
  }

  @Test
  void compactionReplacesItsOpenFile() {
    create(
        TopicSpec.builder("prices")
            .cleanupPolicy(CleanupPolicy.COMPACT)
            .maxCompactionLag(Duration.ofSeconds(1)));
    for (String price : List.of("old", "new")) {
      long offset = send("prices", price);
      awaitReplicas("prices", replica -> replica.getCompacted().getEndOffset() > offset);
      assertThat(readWithKafka("prices", 1)).containsExactly(price);
    }
  }

  @Test
  void aQueueDeliversTheRecordOfATransaction() {
    create(TopicSpec.builder("emails"));
    client.admin().declareQueue(QueueSpec.of("mailer", "emails")).join();
    try (var sender = client.transactionalProducer("shop", string(), string());
        var worker =
            client.queueConsumer(
                QueueConsumerConfig.builder("mailer").build(), string(), string())) {
      sender.transact(
          tx -> {
            tx.send(ProducerRecord.of("emails", "hello"));
          });
      var job = worker.poll(Duration.ofHours(1)).get(0);
      assertThat(job.value()).isEqualTo("hello");
      job.ack().join();
    }
  }

  /** Creates a topic with one partition, and returns the name of that partition's directory. */
  private static String create(TopicSpec.Builder spec) {
    return client.admin().createTopic(spec.partitions(1).replicas(3).build()).join().id() + "-0";
  }

  private static long send(String topic, String value) {
    return producer.send(ProducerRecord.of(topic, "key", value)).join().offset();
  }

  private static void awaitReplicas(String topic, Predicate<ReplicaStatus> condition) {
    for (int id : cluster.ids()) {
      await()
          .until(
              cluster.broker(id)::replicaStatus,
              all -> all.stream().filter(r -> r.getTopic().equals(topic)).anyMatch(condition));
    }
  }

  private static List<Path> list(Path directory, String partOfName) throws IOException {
    try (Stream<Path> files = Files.list(directory)) {
      return files
          .filter(file -> file.getFileName().toString().contains(partOfName))
          .sorted()
          .toList();
    }
  }

  private static List<String> readWithKafka(String topic, int count) {
    String login =
        "%s required username=admin password=\"%s\";"
            .formatted(ScramLoginModule.class.getName(), PASSWORD);
    Map<String, Object> settings =
        Map.of(
            "bootstrap.servers", cluster.kafkaBootstrapServers(),
            "auto.offset.reset", "earliest",
            "fetch.max.wait.ms", "10",
            "security.protocol", "SASL_PLAINTEXT",
            "sasl.mechanism", "SCRAM-SHA-256",
            "sasl.jaas.config", login);
    List<String> values = new ArrayList<>();
    try (var consumer =
        new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
      consumer.assign(List.of(new TopicPartition(topic, 0)));
      while (values.size() < count) {
        consumer.poll(Duration.ofHours(1)).forEach(record -> values.add(record.value()));
      }
    }
    return values;
  }
}
