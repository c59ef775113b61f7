package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Runs brokers without any optional module, as docs/inside/modules.md describes. */
class CoreAloneIT {

  private static final String CORE =
      "../../broker-server/core/target/classes:../../broker-server/core/target/lib/*";
  private static final String RELEASE = "../release/target/lib/*";

  @TempDir Path directory;

  private final List<Process> started = new ArrayList<>();
  private int firstPort;

  @AfterEach
  void stop() throws InterruptedException {
    for (Process process : started) {
      process.destroyForcibly().waitFor();
    }
  }

  @Test
  void threeBrokersServeProducersAndConsumerGroups() throws Exception {
    try (Stream<Path> jars = Files.list(Path.of("../../broker-server/core/target/lib"))) {
      assertThat(jars.map(jar -> jar.getFileName().toString()))
          .contains("millrace-jraft.jar")
          .noneMatch(name -> name.matches("(?i).*(rocksdb|kafka|roaring).*"));
    }
    format(3);
    for (int id = 1; id <= 3; id++) {
      launch(CORE, "--config", id);
    }
    for (int id = 1; id <= 3; id++) {
      awaitReady(id);
    }

    try (MillraceClient client = connect()) {
      // The first metadata leader may step down while the brokers are still starting. That leaves
      // the outcome of createTopic unknown, whereas a declaration is retried.
      client.admin().declareTopic(TopicSpec.of("greetings", 12, 3)).join();
      var producer = client.producer(Serdes.string(), Serdes.string());
      producer.send(ProducerRecord.of("greetings", "anna", "hello")).join();

      assertThat(firstValue(client)).isEqualTo("hello");
    }
  }

  @Test
  void opensTheDataOfAReleaseUntilThatHasAQueue() throws Exception {
    format(1);
    Process release = start(RELEASE);
    try (MillraceClient client = connect()) {
      client.admin().createTopic(TopicSpec.of("greetings", 1, 1)).join();
      var producer = client.producer(Serdes.string(), Serdes.string());
      producer.send(ProducerRecord.of("greetings", "anna", "hello")).join();
    }
    shutDown(release);

    Process core = start(CORE);
    try (MillraceClient client = connect()) {
      assertThat(firstValue(client)).isEqualTo("hello");
    }
    shutDown(core);

    release = start(RELEASE);
    try (MillraceClient client = connect()) {
      client.admin().queues().create(QueueSpec.of("jobs", "greetings")).join();
    }
    shutDown(release);

    assertThat(launch(CORE, "--config", 1).waitFor()).isEqualTo(1);
    assertThat(output(1)).content().contains("but millrace-queue is not on the class path");

    start(RELEASE);
    try (MillraceClient client = connect()) {
      assertThat(client.admin().queues().describe("jobs").join().spec().topic())
          .isEqualTo("greetings");
    }
  }

  private static String firstValue(MillraceClient client) throws Exception {
    var value = new CompletableFuture<String>();
    ConsumerConfig config = ConsumerConfig.builder("printer", "greetings").workers(8).build();
    var subscription =
        client.subscribe(config, Serdes.string(), Serdes.string(), r -> value.complete(r.value()));
    try (subscription) {
      return value.get();
    }
  }

  private void format(int brokers) throws IOException, InterruptedException {
    firstPort = FreePorts.find(brokers);
    String all =
        IntStream.rangeClosed(1, brokers)
            .mapToObj(id -> id + "@" + address(id))
            .collect(Collectors.joining(","));
    for (int id = 1; id <= brokers; id++) {
      Files.write(
          config(id),
          List.of(
              "broker.id=" + id,
              "listen=" + address(id),
              "data.dir=" + directory.resolve("data-" + id),
              "cluster.id=core",
              "cluster.brokers=" + all,
              "cluster.secret.file=" + directory.resolve("secret")));
      assertThat(launch(CORE, "--format", id).waitFor()).isZero();
    }
  }

  private Process start(String classPath) throws IOException {
    Process process = launch(classPath, "--config", 1);
    awaitReady(1);
    return process;
  }

  private Process launch(String classPath, String mode, int id) throws IOException {
    Process process =
        new ProcessBuilder(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-Xmx256m",
                "-XX:TieredStopAtLevel=1",
                "-cp",
                classPath,
                "io.millrace.broker.BrokerMain",
                mode,
                config(id).toString())
            .redirectErrorStream(true)
            .redirectOutput(output(id).toFile())
            .start();
    started.add(process);
    return process;
  }

  private void awaitReady(int id) {
    await().untilAsserted(() -> assertThat(output(id)).content().contains("READY"));
  }

  private static void shutDown(Process broker) throws InterruptedException {
    broker.destroy();
    broker.waitFor();
  }

  private MillraceClient connect() {
    return MillraceClient.connect(address(1));
  }

  private String address(int id) {
    return "127.0.0.1:" + (firstPort + id - 1);
  }

  private Path config(int id) {
    return directory.resolve(id + ".properties");
  }

  private Path output(int id) {
    return directory.resolve(id + ".log");
  }
}
