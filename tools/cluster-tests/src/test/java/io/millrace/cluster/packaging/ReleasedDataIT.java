package io.millrace.cluster.packaging;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Acl;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Opens the data directories that releases have written. Never change those files. To add one, run
 * this test with {@code -Dmillrace.write.fixture=VERSION}.
 */
class ReleasedDataIT {
  private static final Path FIXTURES = Path.of("src/test/resources/released-data");
  private static final TopicPartition ORDERS = new TopicPartition("orders", 0);
  private static final String PASSWORD = "fixture-password";

  @TempDir private Path directory;

  static Stream<Path> fixtures() throws IOException {
    String version = System.getProperty("millrace.write.fixture");
    return version == null
        ? Files.list(FIXTURES)
        : Stream.of(FIXTURES.resolve(version + ".tar.gz"));
  }

  @ParameterizedTest
  @MethodSource("fixtures")
  void keepsRecordsOffsetsQueuesAndUsers(Path fixture) throws Exception {
    if (Files.notExists(fixture)) {
      write(fixture);
    }
    tar("xf", fixture.toString(), "-C", directory.toString());
    try (var cluster = start(directory);
        var client = connect(cluster, "ann");
        var reader = client.reader(Serdes.string(), Serdes.string())) {
      send(client, "new");
      reader.assignAll("orders");
      List<String> values = new ArrayList<>();
      while (!values.contains("new")) {
        reader.poll(Duration.ofSeconds(1)).forEach(record -> values.add(record.value()));
      }
      assertThat(values).containsExactly("purged", "committed", "after the checkpoint", "new");
      assertThat(
              client
                  .admin()
                  .committedOffsets("billing", List.of(ORDERS))
                  .join()
                  .get(ORDERS)
                  .offset())
          .isOne();
      await()
          .untilAsserted(
              () ->
                  assertThat(client.admin().queues().peek("jobs", 10).join().waiting())
                      .map(job -> job.status().offset())
                      .containsExactly(2L, 3L, 4L));
    }
  }

  private void write(Path fixture) throws Exception {
    Path original = Files.createDirectory(directory.resolve("original"));
    try (var cluster = start(original);
        var client = connect(cluster, "admin")) {
      var admin = client.admin();
      admin.security().createUser("ann", PASSWORD).join();
      admin.security().grant(Acl.cluster("ann", Acl.Operation.ADMIN)).join();
      admin.createTopic(TopicSpec.of("orders", 1, 1)).join();
      admin.queues().create(QueueSpec.of("jobs", "orders")).join();
      send(client, "purged");
      admin.queues().purge("jobs").join();
      admin.groups().reset("billing", Map.of(ORDERS, 1L), false).join();
      try (var writer = client.transactionalProducer("writer", Serdes.string(), Serdes.string())) {
        assertThatThrownBy(
                () ->
                    writer.transact(
                        tx -> {
                          tx.send(ProducerRecord.of("orders", "key", "aborted")).join();
                          throw new ArithmeticException();
                        }))
            .isInstanceOf(ArithmeticException.class);
        writer.transact(tx -> tx.send(ProducerRecord.of("orders", "key", "committed")));
      }
      cluster.stop(1);
      cluster.start(1);
      send(client, "after the checkpoint");
      // The broker is idle but running, so the copy is that of a crash.
      tar("czf", fixture.toString(), "-C", original.toString(), "broker-1");
    }
  }

  private static ClusterFixture start(Path directory) throws IOException {
    return ClusterFixture.builder()
        .brokers(1)
        .directory(directory)
        .admin("admin", PASSWORD)
        .start();
  }

  private static MillraceClient connect(ClusterFixture cluster, String user) {
    return MillraceClient.connect(
        ClientConfig.builder(cluster.bootstrapServers()).credentials(user, PASSWORD).build());
  }

  private static void send(MillraceClient client, String value) {
    client
        .producer(Serdes.string(), Serdes.string())
        .send(ProducerRecord.of("orders", "key", value))
        .join();
  }

  private static void tar(String... arguments) throws Exception {
    var builder = new ProcessBuilder("tar");
    builder.command().addAll(List.of(arguments));
    assertThat(builder.start().waitFor()).isZero();
  }
}
