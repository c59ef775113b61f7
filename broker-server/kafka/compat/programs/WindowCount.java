import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.common.utils.Bytes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.TimeWindows;
import org.apache.kafka.streams.state.WindowStore;

/**
 * Counts out-of-order events per user and minute with Kafka Streams, and waits until the changelog
 * is compacted. A second instance without local state must then continue every count.
 */
class WindowCount {
  static final String NAME = System.getenv("NAME");
  static final Map<String, Object> CONFIG = Map.of("bootstrap.servers", System.getenv("BOOTSTRAP"));
  static final long MINUTE = 60_000;
  static final int EVENTS = 10_000;
  static final int PARTITIONS = 2;

  final long startMillis = (System.currentTimeMillis() / MINUTE - 10) * MINUTE;
  final Random random = new Random(1);
  final Map<String, Long> expected = new HashMap<>();
  final Map<String, Long> counted = new ConcurrentHashMap<>();
  final KafkaProducer<String, String> producer =
      new KafkaProducer<>(CONFIG, new StringSerializer(), new StringSerializer());

  public static void main(String[] args) throws Exception {
    try (Admin admin = Admin.create(CONFIG)) {
      admin
          .createTopics(List.of(new NewTopic(NAME, Optional.of(PARTITIONS), Optional.empty())))
          .all()
          .get();
    }
    new WindowCount().run();
  }

  void run() throws InterruptedException {
    try (KafkaStreams first = start("first")) {
      sendEvents();
      awaitCounts(first);
      int windows = expected.size();
      while (eventsInChangelog() != windows) {
        // A segment may roll only when it is written to.
        for (int i = 0; i < 10; i++) {
          send("filler" + i, System.currentTimeMillis());
        }
        awaitCounts(first);
        Thread.sleep(2000);
      }
      System.out.printf("Compaction reduced %d updates to %d%n", EVENTS, windows);
    }
    try (KafkaStreams second = start("second")) {
      sendEvents();
      awaitCounts(second);
    }
  }

  KafkaStreams start(String directory) {
    var store =
        Materialized.<String, Long, WindowStore<Bytes, byte[]>>as("counts")
            .withCachingDisabled()
            .withLoggingEnabled(Map.of("segment.ms", "1000", "max.compaction.lag.ms", "1000"));
    var topology = new StreamsBuilder();
    topology.<String, String>stream(NAME)
        .groupBy((key, user) -> user)
        .windowedBy(TimeWindows.ofSizeAndGrace(Duration.ofMillis(MINUTE), Duration.ofHours(1)))
        .count(store)
        .toStream()
        .foreach((key, count) -> counted.put(key.key() + "@" + key.window().start(), count));

    var streams = new KafkaStreams(topology.build(), config(directory));
    streams.start();
    return streams;
  }

  static Properties config(String directory) {
    var config = new Properties();
    config.putAll(CONFIG);
    config.put("application.id", NAME);
    config.put("state.dir", System.getenv("WORK") + "/" + directory);
    config.put("default.key.serde", Serdes.StringSerde.class);
    config.put("default.value.serde", Serdes.StringSerde.class);
    config.put("session.timeout.ms", 10_000); // Streams does not leave its group when it closes.
    return config;
  }

  void sendEvents() {
    for (int i = 0; i < EVENTS; i++) {
      send("user" + random.nextInt(20), startMillis + random.nextLong(5 * MINUTE));
    }
  }

  void send(String user, long timeMillis) {
    producer.send(new ProducerRecord<>(NAME, null, timeMillis, null, user));
    expected.merge(user + "@" + timeMillis / MINUTE * MINUTE, 1L, Long::sum);
  }

  void awaitCounts(KafkaStreams streams) throws InterruptedException {
    long deadline = System.currentTimeMillis() + 2 * MINUTE;
    while (!expected.equals(counted)) {
      if (!streams.state().isRunningOrRebalancing() || System.currentTimeMillis() > deadline) {
        throw new AssertionError("Expected " + expected + " but counted " + counted);
      }
      Thread.sleep(100);
    }
  }

  static int eventsInChangelog() {
    int events = 0;
    try (var reader =
        new KafkaConsumer<>(CONFIG, new StringDeserializer(), new StringDeserializer())) {
      for (int index = 0; index < PARTITIONS; index++) {
        var partition = new TopicPartition(NAME + "-counts-changelog", index);
        reader.assign(List.of(partition));
        reader.seekToBeginning(List.of(partition));
        long end = reader.endOffsets(List.of(partition)).get(partition);
        while (reader.position(partition) < end) {
          for (var record : reader.poll(Duration.ofSeconds(1))) {
            events += record.key().startsWith("user") ? 1 : 0;
          }
        }
      }
    }
    return events;
  }
}
