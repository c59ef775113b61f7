package io.millrace.cluster.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonElement;
import com.google.gson.JsonParser;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.Offsets;
import java.io.IOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Random;
import java.util.concurrent.CancellationException;
import java.util.concurrent.atomic.AtomicLong;
import net.jqwik.api.EdgeCasesMode;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.ShrinkingMode;
import net.jqwik.api.lifecycle.AfterContainer;
import net.jqwik.api.lifecycle.BeforeContainer;

/** The lag that every tool shows for a stopped group is what the group gets when it starts. */
class GroupLagIT {

  private static ClusterFixture cluster;
  private static MillraceClient client;
  private static Admin admin;
  private static int groups;

  private final List<String> topics = new ArrayList<>();
  private String group;

  @BeforeContainer
  static void start() throws IOException {
    cluster = ClusterFixture.builder().brokers(1).http().start();
    client = cluster.client();
    admin = client.admin();
  }

  @AfterContainer
  static void stop() throws IOException {
    cluster.close();
  }

  @Property(tries = 3, shrinking = ShrinkingMode.OFF, edgeCases = EdgeCasesMode.NONE)
  void lagIsWhatTheGroupThenGets(@ForAll long seed) {
    var random = new Random(seed);
    group = "g" + ++groups;
    topics.clear();
    String dropped = "former-" + group;
    admin.createTopic(TopicSpec.of(dropped, 2, 1)).join();
    addTopic();
    consumeAll(subscription(dropped));
    consumeAll(subscription());
    admin.groups().deleteOffsets(group, dropped).join();
    grow(dropped);
    produce(dropped, random);

    for (int step = 0; step < 14; step++) {
      String topic = topics.get(random.nextInt(topics.size()));
      switch (random.nextInt(5)) {
        case 0 -> grow(topic);
        case 1 -> addTopic();
        case 2 ->
            admin.alterTopic(topic, TopicChange.builder().retentionBytes(1 << 20).build()).join();
        case 3 -> deleteHalf(new TopicPartition(topic, 0));
        default -> transact(topic, random.nextBoolean());
      }
      produce(topics.get(random.nextInt(topics.size())), random);
    }
    topics.forEach(
        topic -> admin.alterTopic(topic, TopicChange.builder().retentionBytes(0).build()).join());

    long lag =
        await()
            .until(
                () -> List.of(listedLag(), metricLag(), consoleLag(), listedLag()),
                all -> all.stream().distinct().count() == 1)
            .get(0);
    assertThat(consumeAll(subscription())).isEqualTo(lag);
  }

  private ConsumerConfig.Builder subscription(String... others) {
    return ConsumerConfig.builder(group, others).patterns(group + ".t*");
  }

  private void addTopic() {
    topics.add(group + ".t" + topics.size());
    admin.createTopic(TopicSpec.of(topics.get(topics.size() - 1), 1, 1)).join();
  }

  private void grow(String topic) {
    int partitions = admin.describeTopic(topic).join().partitions().size();
    admin.alterTopic(topic, TopicChange.builder().partitions(partitions + 1).build()).join();
  }

  private void produce(String topic, Random random) {
    int partitions = admin.describeTopic(topic).join().partitions().size();
    try (var producer = client.producer()) {
      for (int i = random.nextInt(8); i >= 0; i--) {
        producer.send(ProducerRecord.of(topic, new byte[300_000]).withPartition(i % partitions));
      }
    }
  }

  private void deleteHalf(TopicPartition partition) {
    long end = Offsets.list(client, List.of(partition), OffsetSpec.latest()).get(partition);
    admin.deleteRecords(partition, end / 2).join();
  }

  private void transact(String topic, boolean commits) {
    try (var producer = client.transactionalProducer(group, Serdes.bytes(), Serdes.bytes())) {
      producer.transact(
          tx -> {
            tx.send(ProducerRecord.of(topic, new byte[1])).join();
            if (!commits) {
              throw new CancellationException();
            }
          });
    } catch (CancellationException aborted) {
      // As intended.
    }
  }

  /** Runs the group until it has got a last, empty record in each partition. Counts the others. */
  private long consumeAll(ConsumerConfig.Builder config) {
    long partitions = 0;
    try (var producer = client.producer()) {
      for (String topic : topics) {
        for (TopicPartition each : Offsets.partitions(admin.describeTopic(topic).join())) {
          producer.send(ProducerRecord.of(topic, new byte[0]).withPartition(each.partition()));
          partitions++;
        }
      }
    }
    var missing = new AtomicLong(partitions);
    var records = new AtomicLong();
    var subscription =
        client.subscribe(
            config.build(),
            record -> {
              if (record.value().length == 0) {
                missing.decrementAndGet();
              } else {
                records.incrementAndGet();
              }
            });
    try (subscription) {
      await().until(() -> missing.get() == 0);
    }
    return records.get();
  }

  private long listedLag() {
    return admin.groups().list().join().groups().stream()
        .filter(each -> each.name().equals(group))
        .findAny()
        .orElseThrow()
        .lagRecords();
  }

  private long metricLag() throws IOException {
    return get("/metrics")
        .lines()
        .filter(line -> line.matches("millrace_group_lag_records.*group=\"" + group + "\".*"))
        .mapToLong(line -> (long) Double.parseDouble(line.substring(line.lastIndexOf(' '))))
        .sum();
  }

  private long consoleLag() throws IOException {
    var page = JsonParser.parseString(get("/api/group?name=" + group)).getAsJsonObject();
    return page.getAsJsonArray("partitions").asList().stream()
        .map(each -> each.getAsJsonObject().get("lagRecords"))
        .filter(Objects::nonNull)
        .mapToLong(JsonElement::getAsLong)
        .sum();
  }

  private static String get(String path) throws IOException {
    try (var in = URI.create(cluster.httpUrl(1) + path).toURL().openStream()) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8);
    }
  }
}
