package io.millrace.cluster.kafka;

import static io.millrace.cluster.kafka.KafkaSocket.eventually;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/** Reads the keys of a topic's partition 0 with Kafka's consumer, at both isolation levels. */
final class KafkaReader implements AutoCloseable {

  private final TopicPartition partition;
  private final KafkaConsumer<String, String> committed;
  private final KafkaConsumer<String, String> uncommitted;

  KafkaReader(String servers, String topic) {
    partition = new TopicPartition(topic, 0);
    committed = consumer(servers, "read_committed");
    uncommitted = consumer(servers, "read_uncommitted");
  }

  private KafkaConsumer<String, String> consumer(String servers, String isolation) {
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers",
            servers,
            "isolation.level",
            isolation,
            "auto.offset.reset",
            "earliest",
            "fetch.max.wait.ms",
            10);
    var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumer.assign(List.of(partition));
    return consumer;
  }

  /** Returns the committed keys from the previous call up to the last stable offset. */
  List<String> readCommitted() {
    return readToEnd(committed);
  }

  /** Like {@link #readCommitted}, but first waits until no transaction is open. */
  List<String> readWhenStable() {
    eventually().until(() -> lastStableOffset() == highWatermark());
    return readCommitted();
  }

  /** Returns all keys from the previous call up to the high watermark. */
  List<String> readUncommitted() {
    return readToEnd(uncommitted);
  }

  private List<String> readToEnd(KafkaConsumer<String, String> consumer) {
    long end = endOf(consumer);
    List<String> keys = new ArrayList<>();
    eventually()
        .until(
            () -> {
              consumer.poll(Duration.ofMillis(10)).forEach(record -> keys.add(record.key()));
              return consumer.position(partition) >= end;
            });
    return keys;
  }

  long committedPosition() {
    return committed.position(partition);
  }

  long lastStableOffset() {
    return endOf(committed);
  }

  long highWatermark() {
    return endOf(uncommitted);
  }

  private long endOf(KafkaConsumer<String, String> consumer) {
    return consumer.endOffsets(List.of(partition)).get(partition);
  }

  @Override
  public void close() {
    committed.close();
    uncommitted.close();
  }
}
