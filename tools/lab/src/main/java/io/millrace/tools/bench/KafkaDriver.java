package io.millrace.tools.bench;

import io.millrace.client.producer.ProducerConfig;
import io.millrace.inspect.Calls;
import io.millrace.inspect.Formats;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Drives Kafka through its Java client, with the settings that correspond to Millrace's. */
final class KafkaDriver implements Driver, AutoCloseable {
  private final Map<String, Object> overrides;
  private final Admin admin;
  private final Duration requestTimeout;

  /** The properties apply to all clients, and take precedence over the driver's own settings. */
  KafkaDriver(String bootstrap, Map<String, String> properties, Duration requestTimeout) {
    this.requestTimeout = requestTimeout;
    overrides = new HashMap<>(properties);
    overrides.put("bootstrap.servers", bootstrap);
    int millis = (int) requestTimeout.toMillis();
    admin =
        Admin.create(
            withOverrides(Map.of("request.timeout.ms", millis, "default.api.timeout.ms", millis)));
  }

  private Map<String, Object> withOverrides(Map<String, Object> settings) {
    var merged = new HashMap<>(settings);
    merged.putAll(overrides);
    return merged;
  }

  @Override
  public String name() {
    return "Kafka";
  }

  @Override
  public void createTopic(String topic, Scenario scenario) throws InterruptedException {
    Map<String, String> configs = new HashMap<>();
    configs.put("min.insync.replicas", String.valueOf(scenario.replicas() / 2 + 1));
    configs.put(
        "flush.messages",
        String.valueOf(scenario.fsync() == Scenario.Fsync.on ? 1 : Long.MAX_VALUE));
    if (scenario.hasFixedRate()) {
      configs.put("segment.bytes", String.valueOf(scenario.segmentBytes()));
      configs.put("retention.bytes", String.valueOf(scenario.segmentBytes()));
    }
    var spec = new NewTopic(topic, scenario.partitions(), (short) scenario.replicas());
    Calls.await(admin.createTopics(List.of(spec.configs(configs))).all(), requestTimeout);
  }

  @Override
  public void deleteTopic(String topic) throws InterruptedException {
    Calls.await(admin.deleteTopics(List.of(topic)).all(), requestTimeout);
  }

  /** Brokers before Kafka 3.3 do not report their free space (KIP-827). */
  @Override
  public long freeBytes() throws InterruptedException {
    var nodes = Calls.await(admin.describeCluster().nodes(), requestTimeout);
    var described = admin.describeLogDirs(nodes.stream().map(Node::id).toList());
    return Calls.await(described.allDescriptions(), requestTimeout).values().stream()
        .flatMap(directories -> directories.values().stream())
        .flatMapToLong(directory -> directory.usableBytes().stream())
        .min()
        .orElse(Long.MAX_VALUE);
  }

  @Override
  public Sender sender(String topic, int partitions, ProducerConfig config) {
    // Kafka allocates every batch at its full size, so partly filled ones need additional memory.
    long bufferBytes = config.bufferBytes() + 2L * partitions * config.batchBytes();
    Map<String, Object> settings =
        Map.of(
            "acks", "all",
            "linger.ms", config.linger().toMillis(),
            "batch.size", config.batchBytes(),
            "buffer.memory", Math.min(bufferBytes, Runtime.getRuntime().maxMemory() / 2),
            "max.block.ms", config.deliveryTimeout().toMillis(),
            "compression.type", Formats.of(config.compression()));
    var bytes = new ByteArraySerializer();
    var producer = new KafkaProducer<>(withOverrides(settings), bytes, bytes);
    return new Sender() {
      @Override
      public void send(Integer partition, byte[] key, byte[] value, Callback callback) {
        producer.send(
            new ProducerRecord<>(topic, partition, key, value),
            (ack, error) -> callback.completed(error == null ? ack.partition() : -1, error));
      }

      @Override
      public void close() {
        producer.close(Duration.ZERO);
      }
    };
  }

  @Override
  public Receiver receiver(String topic, String group) {
    var settings = withOverrides(Map.of("group.id", group, "auto.offset.reset", "earliest"));
    var bytes = new ByteArrayDeserializer();
    var consumer = new KafkaConsumer<>(settings, bytes, bytes);
    consumer.subscribe(List.of(topic));
    return new Receiver() {
      @Override
      public int poll(Duration timeout, Consumer<byte[]> action) {
        var records = consumer.poll(timeout);
        records.forEach(record -> action.accept(record.value()));
        return records.count();
      }

      @Override
      public void close() {
        consumer.close();
      }
    };
  }

  @Override
  public void close() {
    admin.close(Duration.ZERO);
  }
}
