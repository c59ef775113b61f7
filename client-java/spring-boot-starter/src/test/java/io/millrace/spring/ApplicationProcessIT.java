package io.millrace.spring;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.embedded.EmbeddedCluster;
import io.millrace.embedded.EmbeddedMillrace;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.ApplicationRunner;
import org.springframework.boot.SpringApplication;
import org.springframework.boot.actuate.health.HealthIndicator;
import org.springframework.context.annotation.Bean;
import org.springframework.scheduling.annotation.EnableScheduling;
import org.springframework.scheduling.annotation.Scheduled;

/** Runs each shape of application as a process, because a test's own threads keep a JVM alive. */
@EmbeddedMillrace(brokers = 1, kafka = false)
class ApplicationProcessIT {

  private static final int SIGTERM_EXIT_CODE = 143;

  private final String topic = "t" + UUID.randomUUID();
  private String servers;
  private Process process;
  @TempDir private Path directory;

  ApplicationProcessIT(EmbeddedCluster cluster) {
    servers = cluster.bootstrapServers();
  }

  @AfterEach
  void kill() throws InterruptedException {
    if (process != null) {
      process.destroyForcibly().waitFor();
    }
  }

  static class Main {
    public static void main(String[] args) throws InterruptedException {
      SpringApplication.run(StarterIT.Declared.class, args);
      System.out.println("run has returned");
      if (List.of(args).contains("--main-waits=true")) {
        Thread.currentThread().join();
      }
    }
  }

  static class GroupWorker {
    @GroupListener(group = "${topic}-group", topics = "${topic}")
    void work(String order) {
      System.out.println("handled on " + Thread.currentThread());
    }
  }

  static class QueueWorker {
    @QueueListener(queue = "${topic}-jobs")
    void work(String order) {
      System.out.println("handled on " + Thread.currentThread());
    }
  }

  @ParameterizedTest
  @ValueSource(classes = {GroupWorker.class, QueueWorker.class})
  void workerWithoutAWebServerRunsUntilItIsTerminated(Class<?> worker) throws Exception {
    start(List.of(worker), "--spring.threads.virtual.enabled=true");
    try (var client = MillraceClient.connect(servers)) {
      client.producer().send(ProducerRecord.of(topic, new byte[1])).join();
    }
    awaitOutput(
        Runtime.version().feature() >= 21 ? "handled on VirtualThread" : "handled on Thread");
    process.destroy();
    assertThat(process.waitFor()).isEqualTo(SIGTERM_EXIT_CODE);
  }

  /** The scheduler's thread would keep the process alive. */
  @EnableScheduling
  static class BrokenWorker {
    @Scheduled(fixedDelay = 1000)
    void tick() {}

    @QueueListener(queue = "missing", properties = "wait.for.queue=false")
    void failsAtOnce(String order) {}

    @GroupListener(group = "${topic}-group", topics = "${topic}")
    void work(String order) {
      throw new NoClassDefFoundError("a/missing/Library");
    }
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void workerExitsWith1WhenItsLastListenerHasFailed(boolean mainWaits) throws Exception {
    start(List.of(BrokenWorker.class), "--main-waits=" + mainWaits);
    awaitOutput("UNKNOWN_QUEUE");
    try (var client = MillraceClient.connect(servers)) {
      client.producer().send(ProducerRecord.of(topic, new byte[1])).join();
    }
    awaitOutput("a/missing/Library");
    assertThat(process.waitFor(30, TimeUnit.SECONDS)).isTrue();
    assertThat(process.exitValue()).isEqualTo(1);
  }

  static class Job {
    @Bean
    ApplicationRunner run(Producer<String, String> producer, TopicSpec topic) {
      return args -> producer.send(ProducerRecord.of(topic.name(), "report"));
    }
  }

  @Test
  void jobWithDisabledListenersSendsItsBufferedRecordsAndExits() throws Exception {
    start(
        List.of(Job.class, QueueWorker.class),
        "--millrace.auto-startup=false",
        "--millrace.shutdown-timeout=3m",
        "--millrace.properties.linger.ms=60000");
    assertThat(process.waitFor()).isZero();
    try (var client = MillraceClient.connect(servers)) {
      await()
          .until(
              () -> client.admin().queues().describe(topic + "-jobs").join().counts().ready() == 1);
    }
  }

  @EnableScheduling
  static class Service {
    @Autowired Producer<String, String> producer;
    @Autowired TopicSpec topic;
    @Autowired HealthIndicator indicator;

    @Scheduled(fixedDelay = 100)
    void tick() {
      producer.send(ProducerRecord.of(topic.name(), "tick"));
      System.out.println("health " + indicator.health());
    }
  }

  /** A shutdown that waited for any of the other timeouts would take an hour. */
  @Test
  void serviceWithoutAQuorumIsDownAndKeepsToItsShutdownTimeout() throws Exception {
    try (var cluster = EmbeddedCluster.builder().topic(topic, 1).start()) {
      servers = cluster.bootstrapServers();
      start(
          List.of(Service.class, GroupWorker.class, QueueWorker.class),
          "--millrace.shutdown-timeout=1s",
          "--millrace.properties.request.timeout.ms=3600000",
          "--millrace.properties.delivery.timeout.ms=7200000");
      awaitOutput("handled on");
      awaitOutput("health UP");
      cluster.kill(2);
      cluster.kill(3);
      awaitOutput("reaches 1 of 3 brokers");
      process.destroy();
      assertThat(process.waitFor()).isEqualTo(SIGTERM_EXIT_CODE);
    }
  }

  private void start(List<Class<?>> sources, String... options) throws IOException {
    List<String> command =
        new ArrayList<>(
            List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1",
                "-cp",
                System.getProperty("java.class.path"),
                Main.class.getName(),
                "--spring.main.sources="
                    + String.join(",", sources.stream().map(Class::getName).toList()),
                "--millrace.bootstrap-servers=" + servers,
                "--topic=" + topic));
    command.addAll(List.of(options));
    process =
        new ProcessBuilder(command)
            .redirectErrorStream(true)
            .redirectOutput(directory.resolve("output").toFile())
            .start();
    awaitOutput("run has returned");
  }

  private void awaitOutput(String text) {
    Path output = directory.resolve("output");
    await().until(() -> !process.isAlive() || Files.readString(output).contains(text));
    assertThat(output).content().contains(text);
  }
}
