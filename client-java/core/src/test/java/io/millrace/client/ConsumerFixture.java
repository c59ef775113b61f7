package io.millrace.client;

import static io.millrace.client.Records.keyed;
import static io.millrace.client.Records.to;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.fake.FakeCluster;
import io.millrace.client.producer.Producer;
import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;

/** Provides a fake cluster and helpers for consumer group {@code g}. */
abstract class ConsumerFixture {

  static final TopicPartition T0 = new TopicPartition("t", 0);

  FakeCluster cluster;
  MillraceClient client;
  private final List<MillraceClient> others = new ArrayList<>();
  final List<String> seen = Collections.synchronizedList(new ArrayList<>());

  @BeforeEach
  void start() {
    cluster = new FakeCluster(3);
    cluster.createTopic("t", 6);
    cluster.createTopic("one", 1);
    client = newClient();
  }

  @AfterEach
  void stop() {
    others.forEach(c -> c.close(Duration.ZERO));
    client.close(Duration.ZERO);
    cluster.close();
  }

  MillraceClient newClient() {
    return MillraceClient.connect(ClientConfig.of(cluster.bootstrap()));
  }

  MillraceClient other() {
    MillraceClient other = newClient();
    others.add(other);
    return other;
  }

  void produce(String topic, int partition, int from, int count) {
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = from; i < from + count; i++) {
        producer.send(to(topic, partition, "v" + i));
      }
    }
  }

  void produceKeyed(String topic, String... keysAndValues) {
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (String each : keysAndValues) {
        producer.send(keyed(topic, each.substring(0, 1), each));
      }
    }
  }

  static ConsumerConfig.Builder config(String... topics) {
    return ConsumerConfig.builder("g", topics)
        .sessionTimeout(Duration.ofMillis(1_500))
        .commitInterval(Duration.ofMillis(10));
  }

  void see(ConsumerRecord<byte[], byte[]> record) {
    seen.add(value(record));
  }

  static String value(ConsumerRecord<byte[], byte[]> record) {
    return new String(record.value(), UTF_8);
  }

  static List<String> numbers(int from, int count) {
    return IntStream.range(from, from + count).mapToObj(i -> "v" + i).toList();
  }

  long committed(String topic, int partition) {
    return cluster.committed("g", topic, partition);
  }

  static List<ConsumerRecord<byte[], byte[]>> poll(Consumer<byte[], byte[]> consumer) {
    List<ConsumerRecord<byte[], byte[]>> records = new ArrayList<>();
    await().until(() -> records.addAll(consumer.poll(Duration.ofMillis(100))));
    return records;
  }
}
