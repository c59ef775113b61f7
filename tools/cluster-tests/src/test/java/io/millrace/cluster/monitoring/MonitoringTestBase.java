package io.millrace.cluster.monitoring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.errors.PermanentFailureException;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.embedded.ClusterFixture;
import io.millrace.simulation.platform.SimulatedDisk;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.stream.IntStream;
import org.awaitility.core.ThrowingRunnable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.TestInstance;

/** Three brokers with HTTP ports and simulated disks, shared by the tests of a class. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
abstract class MonitoringTestBase {

  static final long DISK_BYTES = 256 << 20;

  private final HttpClient http = HttpClient.newHttpClient();
  final Map<Integer, SimulatedDisk> disks = new HashMap<>();
  ClusterFixture cluster;
  MillraceClient client;

  @BeforeAll
  void startCluster() throws IOException {
    for (int id = 1; id <= 3; id++) {
      disks.put(id, new SimulatedDisk(id));
      disks.get(id).capacity(DISK_BYTES);
    }
    cluster =
        ClusterFixture.builder()
            .http()
            .setting("kafka.listen", "127.0.0.1:0")
            .disks(disks::get)
            .start();
  }

  @BeforeEach
  void connect() {
    client = cluster.connect();
  }

  @AfterEach
  void disconnect() {
    client.close();
  }

  @AfterAll
  void stopCluster() throws IOException {
    cluster.close();
    assertThat(cluster.fatalErrors()).isEmpty();
  }

  static void eventually(ThrowingRunnable assertion) {
    await().pollInSameThread().untilAsserted(assertion);
  }

  HttpResponse<String> get(String url) {
    var request = HttpRequest.newBuilder(URI.create(url)).build();
    return http.sendAsync(request, HttpResponse.BodyHandlers.ofString()).join();
  }

  String scrape(int broker) {
    HttpResponse<String> response = get(cluster.httpUrl(broker) + "/metrics");
    assertThat(response.statusCode()).isEqualTo(200);
    return response.body();
  }

  void createTopic(String name, int partitions) {
    client
        .admin()
        .createTopic(
            TopicSpec.builder(name)
                .partitions(partitions)
                .replicas(3)
                .retention(Duration.ofDays(1))
                .build())
        .join();
  }

  void produce(String topic, int records) {
    try (var producer = client.producer(Serdes.string(), Serdes.string())) {
      IntStream.range(0, records)
          .mapToObj(i -> producer.send(ProducerRecord.of(topic, "key" + i, "value")))
          .toList()
          .forEach(CompletableFuture::join);
    }
  }

  static ConsumerConfig fromEarliest(String group, String topic) {
    return ConsumerConfig.builder(group, topic).start(OffsetSpec.earliest()).build();
  }

  static void rejectFirst(ConsumerRecord<byte[], byte[]> record) {
    if (record.partition() == 0 && record.offset() == 0) {
      throw new PermanentFailureException("rejected by the test");
    }
  }
}
