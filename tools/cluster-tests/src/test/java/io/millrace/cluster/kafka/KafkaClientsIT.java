package io.millrace.cluster.kafka;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ReaderConfig;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.Compression;
import io.millrace.common.Header;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.concurrent.Future;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetOutOfRangeException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.InvalidTopicException;
import org.apache.kafka.common.errors.RecordTooLargeException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Apache Kafka's Java producer and consumer against three brokers. */
class KafkaClientsIT {

  private static final Duration POLL_TIMEOUT = Duration.ofSeconds(90);
  private static final Duration POLL = Duration.ofMillis(100);
  private static final List<Header> HEADERS =
      List.of(new Header("h", bytes("1")), new Header("h", null), new Header("é", bytes("")));

  private static ClusterFixture cluster;
  private static MillraceClient client;

  private record Content(long timestamp, String key, String value, List<Header> headers) {}

  @BeforeAll
  static void start() throws IOException {
    // One test isolates a leader, which must then be replaced.
    cluster =
        ClusterFixture.builder()
            .kafka()
            .stableLeaders(false)
            .setting("leader.balancing.enabled", false)
            .start();
    client = cluster.connect();
  }

  @AfterAll
  static void stop() throws IOException {
    client.close();
    cluster.close();
    assertThat(cluster.fatalErrors()).isEmpty();
  }

  @ParameterizedTest
  @EnumSource(Compression.class)
  void recordsCrossBetweenClientsUnchanged(Compression codec) throws Exception {
    String topic = createTopic("cross-" + codec, 1);
    List<Content> sent =
        List.of(
            new Content(3000, "k", "v".repeat(100_000), HEADERS),
            new Content(1000, null, "", List.of()),
            new Content(2000, "", null, HEADERS));
    try (var kafka = producer(Map.of("compression.type", codec.name().toLowerCase(Locale.ROOT)))) {
      for (Content content : sent) {
        var record = new ProducerRecord<>(topic, 0, content.timestamp, content.key, content.value);
        content.headers.forEach(header -> record.headers().add(header.key(), header.value()));
        kafka.send(record).get();
      }
    }
    try (var own = client.producer(ProducerConfig.builder().compression(codec).build())) {
      for (Content content : sent) {
        own.send(
            new io.millrace.client.producer.ProducerRecord<>(
                topic,
                0,
                bytes(content.key),
                bytes(content.value),
                content.headers,
                content.timestamp));
      }
    }

    List<Content> expected = Stream.concat(sent.stream(), sent.stream()).toList();
    try (var consumer = consumer(topic, 1)) {
      assertThat(poll(consumer, 6)).map(KafkaClientsIT::contentOf).isEqualTo(expected);
    }
    assertThat(readNatively(topic, 6)).isEqualTo(expected);
  }

  @ParameterizedTest
  @ValueSource(strings = {"kill", "isolate"})
  void failoverLosesAndRepeatsNothing(String fault) throws Exception {
    String topic = createTopic(fault, 3);
    List<Future<RecordMetadata>> acks = new ArrayList<>();
    List<ConsumerRecord<String, String>> read = new ArrayList<>();
    int leader = await().until(() -> cluster.leaderOf(topic, 0), id -> id != 0);
    try (var producer = producer(Map.of("batch.size", 256, "request.timeout.ms", 5000));
        var consumer = consumer(topic, 3)) {
      for (int i = 0; i < 6000; i++) {
        acks.add(producer.send(new ProducerRecord<>(topic, i % 3, null, String.valueOf(i))));
        if (i == 1000) {
          read.addAll(poll(consumer, 1000));
        } else if (i == 4000 && fault.equals("kill")) {
          cluster.kill(leader);
        } else if (i == 4000) {
          cluster.isolate(leader);
        }
      }
      read.addAll(poll(consumer, acks.size() - read.size()));
      producer.flush();
      assertThat(consumer.endOffsets(consumer.assignment()).values()).containsOnly(2000L);
    } finally {
      cluster.heal();
      if (!cluster.isRunning(leader)) {
        cluster.start(leader);
      }
    }

    for (int i = 0; i < acks.size(); i++) {
      assertThat(acks.get(i).get().offset()).isEqualTo(i / 3);
    }
    assertThat(read).allMatch(r -> Long.parseLong(r.value()) == r.offset() * 3 + r.partition());
    assertThat(read).map(ConsumerRecord::value).doesNotHaveDuplicates();
  }

  @Test
  void findsOffsetsByTimeAndReportsDeletedRecords() throws Exception {
    var partition = new TopicPartition(createTopic("times", 1), 0);
    try (var producer = producer(Map.of());
        var consumer = consumer("times", 1);
        var admin = Admin.create(Map.of("bootstrap.servers", cluster.kafkaBootstrapServers()))) {
      for (long time : List.of(100L, 200L, 300L)) {
        producer.send(new ProducerRecord<>("times", 0, time, null, "v")).get();
      }
      poll(consumer, 3);
      var found = consumer.offsetsForTimes(Map.of(partition, 101L)).get(partition);
      assertThat(List.of(found.offset(), found.timestamp())).containsExactly(1L, 200L);
      assertThat(consumer.offsetsForTimes(Map.of(partition, 301L))).containsEntry(partition, null);

      admin.deleteRecords(Map.of(partition, RecordsToDelete.beforeOffset(2))).all().get();
      assertThat(consumer.beginningOffsets(List.of(partition))).containsEntry(partition, 2L);
      consumer.seek(partition, 1);
      assertThatThrownBy(() -> consumer.poll(POLL_TIMEOUT))
          .isInstanceOf(OffsetOutOfRangeException.class);
    }
  }

  @Test
  void producerContinuesAfterRejectedRecords() throws Exception {
    try (var producer = producer(Map.of("max.request.size", 4 << 20))) {
      producer.send(new ProducerRecord<>("auto-created", "first")).get();
      assertThatThrownBy(
              producer.send(new ProducerRecord<>("auto-created", "x".repeat(2 << 20)))::get)
          .hasCauseInstanceOf(RecordTooLargeException.class);
      assertThatThrownBy(
              producer.send(new ProducerRecord<>("auto-created", 0, Long.MAX_VALUE, null, "v"))
                  ::get)
          .hasMessageContaining("check the clock");
      assertThatThrownBy(producer.send(new ProducerRecord<>("bad name", "v"))::get)
          .hasCauseInstanceOf(InvalidTopicException.class);
      assertThat(producer.send(new ProducerRecord<>("auto-created", "second")).get().offset())
          .isEqualTo(1);
    }
  }

  private static String createTopic(String name, int partitions) {
    client.admin().createTopic(TopicSpec.of(name, partitions, 3)).join();
    return name;
  }

  private static KafkaProducer<String, String> producer(Map<String, Object> overrides) {
    Map<String, Object> config = new HashMap<>(overrides);
    config.put("bootstrap.servers", cluster.kafkaBootstrapServers());
    return new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
  }

  private static KafkaConsumer<String, String> consumer(String topic, int partitions) {
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers",
            cluster.kafkaBootstrapServers(),
            "auto.offset.reset",
            "none",
            "fetch.max.wait.ms",
            100);
    var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer());
    consumer.assign(
        IntStream.range(0, partitions).mapToObj(p -> new TopicPartition(topic, p)).toList());
    consumer.seekToBeginning(List.of());
    return consumer;
  }

  private static List<ConsumerRecord<String, String>> poll(
      KafkaConsumer<String, String> consumer, int count) {
    List<ConsumerRecord<String, String>> records = new ArrayList<>();
    while (records.size() < count) {
      consumer.poll(POLL).forEach(records::add);
    }
    return records;
  }

  private static List<Content> readNatively(String topic, int count) {
    List<Content> contents = new ArrayList<>();
    try (var reader = client.reader(ReaderConfig.builder().build())) {
      reader.seek(reader.assignAll(topic).get(0), 0);
      while (contents.size() < count) {
        var records = reader.poll(POLL_TIMEOUT);
        assertThat(records).isNotEmpty();
        records.forEach(
            r ->
                contents.add(
                    new Content(r.timestampMillis(), text(r.key()), text(r.value()), r.headers())));
      }
    }
    return contents;
  }

  private static Content contentOf(ConsumerRecord<String, String> record) {
    var headers = Stream.of(record.headers().toArray()).map(h -> new Header(h.key(), h.value()));
    return new Content(record.timestamp(), record.key(), record.value(), headers.toList());
  }

  private static byte[] bytes(String text) {
    return text == null ? null : text.getBytes(UTF_8);
  }

  private static String text(byte[] bytes) {
    return bytes == null ? null : new String(bytes, UTF_8);
  }
}
