package io.millrace.cluster.groups;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Reader;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.TestInfo;

/** Provides three brokers, and a client, topic name and group name for each test. */
public abstract class ConsumerTestBase {

  /** For a member whose session is meant to expire. All others have a {@link #LONG} one. */
  static final Duration SHORT_SESSION = Duration.ofMillis(1_500);

  public static final Duration LONG = Duration.ofMillis(ClusterFixture.WAIT_MILLIS);
  private static final AtomicInteger NUMBER = new AtomicInteger();

  /** Subclasses may run concurrently, so each has its own cluster. */
  private static final Map<Class<?>, ClusterFixture> CLUSTERS = new ConcurrentHashMap<>();

  protected final ClusterFixture cluster = CLUSTERS.get(getClass());
  private final List<MillraceClient> clients = new ArrayList<>();
  protected final List<String> seen = Collections.synchronizedList(new ArrayList<>());
  protected MillraceClient client;
  protected String topic;
  protected String group;

  @BeforeAll
  protected static void startCluster(TestInfo test) throws Exception {
    CLUSTERS.put(test.getTestClass().orElseThrow(), ClusterFixture.builder().brokers(3).start());
  }

  @AfterAll
  protected static void stopCluster(TestInfo test) throws Exception {
    CLUSTERS.remove(test.getTestClass().orElseThrow()).close();
  }

  @BeforeEach
  void begin() {
    client = newClient();
    int number = NUMBER.incrementAndGet();
    topic = "t" + number;
    group = "g" + number;
  }

  @AfterEach
  protected void end() {
    clients.forEach(c -> c.close(Duration.ZERO));
  }

  protected MillraceClient newClient() {
    return newClient(ClientConfig.of(cluster.bootstrap()));
  }

  protected MillraceClient newClient(ClientConfig config) {
    MillraceClient created = MillraceClient.connect(config);
    clients.add(created);
    return created;
  }

  protected void createTopic(int partitions) throws Exception {
    client.admin().createTopic(TopicSpec.of(topic, partitions, 3)).get();
  }

  protected ConsumerConfig.Builder config() {
    return ConsumerConfig.builder(group, topic)
        .sessionTimeout(LONG)
        .commitInterval(Duration.ofMillis(20));
  }

  protected void produce(int from, int count, int keys) {
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = from; i < from + count; i++) {
        producer.send(record("k" + i % keys, "v" + i));
      }
    }
  }

  protected ProducerRecord<byte[], byte[]> record(String key, String value) {
    return ProducerRecord.of(topic, key.getBytes(UTF_8), value.getBytes(UTF_8));
  }

  protected void see(ConsumerRecord<byte[], byte[]> record) {
    seen.add(value(record));
  }

  protected static String value(ConsumerRecord<byte[], byte[]> record) {
    return new String(record.value(), UTF_8);
  }

  protected List<ConsumerRecord<byte[], byte[]>> readAll(String name) {
    try (Reader<byte[], byte[]> reader = client.reader()) {
      reader.assignAll(name);
      Map<TopicPartition, Long> ends = reader.endOffsets();
      List<ConsumerRecord<byte[], byte[]>> all = new ArrayList<>();
      await()
          .until(
              () -> {
                all.addAll(reader.poll(Duration.ofMillis(100)));
                return ends.entrySet().stream()
                    .allMatch(e -> reader.position(e.getKey()) >= e.getValue());
              });
      return all;
    }
  }

  protected List<TopicPartition> partitions(int count) {
    List<TopicPartition> all = new ArrayList<>();
    for (int p = 0; p < count; p++) {
      all.add(new TopicPartition(topic, p));
    }
    return all;
  }
}
