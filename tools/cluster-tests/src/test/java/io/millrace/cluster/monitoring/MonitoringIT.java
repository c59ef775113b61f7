package io.millrace.cluster.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.broker.BrokerInternals;
import io.millrace.broker.common.EventLog;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.metrics.ClientMetrics;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.common.TopicPartition;
import io.millrace.kafka.config.KafkaSettings;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.stream.DoubleStream;
import java.util.stream.Stream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Checks metrics, health checks and the audit log on a running cluster. */
class MonitoringIT extends MonitoringTestBase {

  private Stream<String> lines() {
    return cluster.ids().stream()
        .filter(cluster::isRunning)
        .map(this::scrape)
        .flatMap(String::lines);
  }

  /** Returns the values of the series, on all running brokers, that contain the label text. */
  private DoubleStream values(String name, String label) {
    return lines()
        .filter(line -> line.startsWith("millrace_" + name) && line.contains(label))
        .mapToDouble(line -> Double.parseDouble(line.substring(line.lastIndexOf(' '))));
  }

  private void awaitSum(String name, String label, double expected) {
    eventually(
        () -> assertThat(values(name, label).reduce(Double::sum)).as(name).hasValue(expected));
  }

  private void awaitHealth(int broker, int status, String text) {
    eventually(
        () -> {
          var response = get(cluster.httpUrl(broker) + "/health/ready");
          assertThat(response.body()).contains(text);
          assertThat(response.statusCode()).isEqualTo(status);
          assertThat(scrape(broker)).contains("millrace_ready " + (status == 200 ? "1.0" : "0.0"));
        });
    assertThat(get(cluster.httpUrl(broker) + "/health/live").statusCode()).isEqualTo(200);
  }

  private List<String> events(int broker) {
    return BrokerInternals.events(cluster.broker(broker)).stream()
        .map(EventLog.Event::message)
        .toList();
  }

  private void awaitEvent(String regex) {
    eventually(
        () ->
            assertThat(
                    cluster.ids().stream()
                        .filter(cluster::isRunning)
                        .flatMap(id -> events(id).stream()))
                .as(regex)
                .anyMatch(event -> event.matches(regex)));
  }

  @BeforeEach
  void awaitReady() {
    cluster.ids().forEach(id -> awaitHealth(id, 200, "ready"));
  }

  @Test
  void seriesFollowTopicsAndGroups() throws IOException {
    createTopic("orders", 3);
    produce("orders", 30);
    awaitSum("produced_records_total", "orders", 30);
    try (var subscription = client.subscribe(fromEarliest("billing", "orders"), record -> {})) {
      eventually(() -> assertThat(subscription.stats().handled()).isEqualTo(30));
      awaitSum("group_members", "billing", 1);
      awaitSum("group_lag_records", "billing", 0);
    }
    awaitEvent("Member .* joined group billing");
    awaitEvent("Member .* left group billing");
    assertThat(values("fetched_records_total", "orders").sum()).isGreaterThanOrEqualTo(30);
    eventually(() -> assertThat(values("group_rebalances_total", "").sum()).isGreaterThan(1));
    assertThat(values("commit_duration_seconds_count", "").sum()).isPositive();
    assertThat(values("fsync_duration_seconds_count", "")).hasSize(3).doesNotContain(0.0);
    assertThat(values("request_duration_seconds_count", "\"PRODUCE\"").sum()).isPositive();

    produce("orders", 20);
    awaitSum("group_lag_records", "billing", 20);
    eventually(
        () ->
            assertThat(values("group_lag_seconds", "billing"))
                .isNotEmpty()
                .allMatch(age -> age > 0 && age < 600));
    eventually(
        () ->
            assertThat(values("group_retention_left_seconds", "billing"))
                .isNotEmpty()
                .allMatch(left -> left > 86_400 - 600 && left < 86_400));
    eventually(
        () -> assertThat(values("partition_size_bytes", "orders")).hasSize(9).doesNotContain(0.0));
    assertDocumented();

    client.admin().groups().delete("billing", false).join();
    eventually(() -> assertThat(lines()).noneMatch(line -> line.contains("billing")));
    client.admin().deleteTopic("orders").join();
    eventually(() -> assertThat(lines()).noneMatch(line -> line.contains("orders")));

    createTopic("orders", 1);
    produce("orders", 5);
    awaitSum("produced_records_total", "orders", 5);
  }

  @Test
  void seriesFollowQueues() throws IOException {
    createTopic("jobs", 1);
    client.admin().queues().create(QueueSpec.of("workers", "jobs")).join();
    produce("jobs", 4);
    awaitSum("queue_records", "ready", 4);
    try (var consumer =
        client.queueConsumer(QueueConsumerConfig.builder("workers").prefetch(10).build())) {
      List<QueueRecord<byte[], byte[]>> jobs = new ArrayList<>();
      Callable<Integer> received =
          () -> {
            jobs.addAll(consumer.poll(Duration.ofMillis(100)));
            return jobs.size();
          };
      await().until(received, count -> count == 4);
      jobs.get(0).ack().join();
      jobs.get(1).reject("invalid").join();
      jobs.get(2).retry(Duration.ZERO).join();
      await().until(received, count -> count == 5);

      awaitSum("queue_records", "in_flight", 2);
      awaitSum("queue_records", "workers", 2);
      awaitSum("queue_acks_total", "workers", 1);
      awaitSum("queue_redeliveries_total", "workers", 1);
      awaitSum("queue_dead_letters_total", "workers", 1);
      eventually(() -> assertThat(values("queue_oldest_age_seconds", "").sum()).isPositive());
      assertDocumented();
    }
    client.admin().queues().delete("workers").join();
    eventually(() -> assertThat(values("queue_", "")).isEmpty());
    awaitEvent("Created queue workers on topic jobs");
    awaitEvent("Deleted queue workers on topic jobs");
  }

  @Test
  void coversKafkaClients() {
    createTopic("views", 1);
    produce("views", 5);
    int port = cluster.broker(1).address(KafkaSettings.LISTEN).getPort();
    Map<String, Object> config =
        Map.of(
            "bootstrap.servers",
            "127.0.0.1:" + port,
            "group.id",
            "legacy",
            "auto.offset.reset",
            "earliest",
            "max.poll.records",
            1);
    try (var consumer =
        new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
      consumer.subscribe(List.of("views"));
      eventually(() -> assertThat(consumer.poll(Duration.ofSeconds(1))).isNotEmpty());
      consumer.commitSync();
      awaitSum("group_members", "legacy", 1);
      awaitSum("group_lag_records", "legacy", 4);
    }
    awaitEvent("Member .* joined group legacy");
    awaitEvent("Member .* left group legacy");
    assertThat(values("fetched_records_total", "views").sum()).isGreaterThanOrEqualTo(5);
    assertThat(values("request_duration_seconds_count", "kafka").sum()).isPositive();
  }

  private void assertDocumented() throws IOException {
    String reference = Files.readString(Path.of("../../docs/reference/metrics.md"));
    assertThat(
            lines()
                .filter(line -> line.startsWith("# TYPE"))
                .map(line -> line.split(" ")[2])
                .distinct())
        .allMatch(name -> name.startsWith("millrace_"))
        .filteredOn(name -> !name.matches("millrace_(jvm|process)_.*|.*_max"))
        .allMatch(name -> reference.contains("`" + name + "`"));
  }

  @Test
  void auditsAdministrativeActionsWithoutRepeatingThemAfterARestart() throws IOException {
    createTopic("audited", 1);
    produce("audited", 3);
    var partition = new TopicPartition("audited", 0);
    client
        .admin()
        .alterTopic("audited", TopicChange.builder().retention(Duration.ofHours(1)).build())
        .join();
    client.admin().deleteRecords(partition, 2).join();
    client.admin().groups().reset("audited", Map.of(partition, 2L), false).join();
    client.admin().groups().delete("audited", false).join();
    client.admin().deleteTopic("audited").join();

    awaitEvent("Created topic audited .*");
    awaitEvent("Changed topic audited: .*retention_millis from 86400000 to 3600000.*");
    awaitEvent("Deleted the records of audited-0 before offset 2");
    awaitEvent("Resetting the offsets of group audited");
    awaitEvent("Deleted group audited");
    eventually(() -> assertThat(events(3)).containsOnlyOnce("Deleted topic audited"));

    cluster.kill(3);
    cluster.start(3);
    awaitHealth(3, 200, "ready");
    assertThat(events(3)).noneMatch(event -> event.contains("topic audited"));
  }

  @Test
  void respondsWithoutAQuorum() throws IOException {
    createTopic("quorum", 1);
    produce("quorum", 1);
    awaitSum("partitions_under_replicated", "quorum", 0);
    awaitSum("partitions_leaderless", "quorum", 0);
    int leader = await().until(() -> cluster.leaderOf("quorum", 0), id -> id != 0);
    int second = leader % 3 + 1;
    int survivor = second % 3 + 1;

    cluster.blockOneWay(leader, second);
    cluster.blockOneWay(second, leader);
    awaitSum("peers_down", "", 2);
    awaitSum("partitions_under_replicated", "quorum", 1);
    awaitSum("partitions_leaderless", "quorum", 0);
    cluster.heal();
    awaitSum("partitions_under_replicated", "quorum", 0);

    cluster.kill(leader);
    awaitSum("partitions_under_replicated", "quorum", 1);
    awaitSum("partitions_leaderless", "quorum", 0);
    awaitEvent("Broker " + leader + " is down.*");
    awaitEvent("Broker . leads quorum-0 in term .*");

    cluster.kill(second);
    awaitHealth(survivor, 503, "no contact with a metadata quorum");
    awaitSum("partitions_leaderless", "quorum", 1);
    awaitSum("peers_down", "", 2);

    cluster.start(leader);
    cluster.start(second);
    awaitSum("partitions_leaderless", "quorum", 0);
    awaitSum("partitions_under_replicated", "quorum", 0);
  }

  @Test
  void respondsOnAFullDisk() {
    disks.get(1).capacity(0);
    try {
      awaitHealth(1, 503, "the disk is full");
      assertThat(scrape(1)).contains("millrace_disk_free_bytes 0.0");
    } finally {
      disks.get(1).capacity(DISK_BYTES);
    }
    awaitHealth(1, 200, "ready");
  }

  @Test
  @Tag("faults")
  void respondsWhileTheDiskHangs() {
    createTopic("hung", 1);
    awaitSum("partitions_under_replicated", "hung", 0);
    var resumed = new CompletableFuture<Void>();
    disks
        .get(1)
        .beforeSync(
            path -> {
              if (path.toString().endsWith(".log") || path.endsWith("journal")) {
                resumed.join();
              }
            });
    try {
      produce("hung", 1);
      awaitHealth(1, 503, "the disk does not respond");
    } finally {
      resumed.complete(null);
    }
  }

  @Test
  void clientPublishesItsMetrics() {
    createTopic("clicks", 1);
    var registry = new SimpleMeterRegistry();
    try (var metrics = new ClientMetrics(registry, "web");
        var producer = metrics.producer(client.producer());
        var subscription =
            client.subscribe(
                ConsumerConfig.builder("stats", "clicks").observer(metrics).build(),
                MonitoringTestBase::rejectFirst)) {
      metrics.monitor(subscription);
      for (int bytes : new int[] {1, 1, 1, 2 << 20}) {
        producer.send(ProducerRecord.of("clicks", null, new byte[bytes]));
      }
      eventually(
          () ->
              assertThat(registry.getMetersAsString())
                  .contains(
                      "send.duration(TIMER)[client='web', error='none', topic='clicks']; count=3.0",
                      "error='RecordTooLargeException', topic='clicks']; count=1.0",
                      "handler.duration(TIMER)[client='web', error='none', group='stats', queue='none', topic='clicks']; count=2.0",
                      "error='PermanentFailureException', group='stats', queue='none', topic='clicks']; count=1.0",
                      "handled.records(COUNTER)[client='web', group='stats', queue='none']; count=2.0",
                      "dead.letters(COUNTER)[client='web', group='stats', queue='none']; count=1.0"));
    }
    assertThat(registry.getMeters()).isEmpty();
  }
}
