package io.millrace.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Reader;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EmbeddedClusterIT {

  private EmbeddedCluster cluster;
  private MillraceClient client;

  @BeforeEach
  void start() throws Exception {
    cluster = EmbeddedCluster.builder().brokers(3).start();
    client = MillraceClient.connect(ClientConfig.of(cluster.bootstrap()));
  }

  @AfterEach
  void stop() throws Exception {
    client.close();
    cluster.close();
  }

  @Test
  void preservesOrderAcrossLeaderCrashAndRestart() throws Exception {
    client.admin().createTopic(TopicSpec.of("orders", 2, 3)).get();
    int records = 3000;
    List<CompletableFuture<RecordMetadata>> acks = new ArrayList<>();
    try (Producer<byte[], byte[]> producer =
        client.producer(ProducerConfig.builder().batchBytes(4096).build())) {
      for (int i = 0; i < records; i++) {
        acks.add(
            producer.send(
                new ProducerRecord<>(
                    "orders", i % 2, bytes("k" + i % 10), bytes("v" + i), List.of(), null)));
        if (i == records / 2) {
          int leader = cluster.leaderOf("orders", 0);
          cluster.kill(leader);
          cluster.start(leader);
        }
      }
      for (CompletableFuture<RecordMetadata> ack : acks) {
        ack.get();
      }
    }
    List<List<String>> values = List.of(new ArrayList<>(), new ArrayList<>());
    try (Reader<byte[], byte[]> reader = client.reader()) {
      reader.assignAll("orders");
      while (values.get(0).size() + values.get(1).size() < records) {
        for (ConsumerRecord<byte[], byte[]> record : reader.poll(Duration.ofMillis(5000))) {
          List<String> partition = values.get(record.partition());
          assertThat(record.offset()).isEqualTo(partition.size());
          partition.add(new String(record.value(), StandardCharsets.UTF_8));
        }
      }
      assertThat(reader.poll(Duration.ofMillis(200))).isEmpty();
    }
    for (int p = 0; p < 2; p++) {
      List<String> expected = new ArrayList<>();
      for (int i = p; i < records; i += 2) {
        expected.add("v" + i);
      }
      assertThat(values.get(p)).isEqualTo(expected);
    }
    for (int i = 0; i < records; i++) {
      assertThat(acks.get(i).get().offset()).isEqualTo(i / 2);
    }
  }

  /** Topic creation must not wait for a broker that is down. */
  @Test
  void createsTopicWhileBrokerIsDown() throws Exception {
    client.admin().createTopic(TopicSpec.of("before", 1, 3)).get();
    cluster.kill(3);
    client.admin().createTopic(TopicSpec.of("meanwhile", 3, 3)).get();
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int p = 0; p < 3; p++) {
        producer
            .send(new ProducerRecord<>("meanwhile", p, null, bytes("v"), List.of(), null))
            .get();
      }
    }
    cluster.start(3);
    cluster.await(
        "broker 3 to catch up",
        () ->
            cluster.broker(3).replicaStatus().stream()
                    .filter(r -> r.getTopic().equals("meanwhile") && r.getHighWatermark() == 1)
                    .count()
                == 3);
  }

  @Test
  void reopensDirectoryWithAllBrokers(@TempDir Path directory) throws Exception {
    EmbeddedCluster.Builder options = EmbeddedCluster.builder().brokers(1).directory(directory);
    try (EmbeddedCluster first = options.start()) {
      first.join(2);
    }
    try (EmbeddedCluster again = options.start()) {
      assertThat(again.isRunning(2)).isTrue();
      again.join(3);
      // Voters are added one at a time. Wiping one of two would destroy the majority.
      again.await(
          "three metadata voters",
          () -> {
            var group = again.broker(1).metadata().state().metadataGroup();
            return group.voterBrokers().size() == 3 && !group.isChanging();
          });
      again.stop(2);
      again.wipe(2);
      again.start(2);
      again.await(
          "broker 2 to register again",
          () -> again.broker(2).metadata().state().brokers().size() == 3);
      assertThat(again.fatalErrors()).isEmpty();
    }
  }

  private static byte[] bytes(String text) {
    return text.getBytes(StandardCharsets.UTF_8);
  }
}
