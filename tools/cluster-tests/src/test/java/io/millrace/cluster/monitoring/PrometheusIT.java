package io.millrace.cluster.monitoring;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.metrics.ClientMetrics;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.common.TopicPartition;
import io.millrace.tools.FreePorts;
import java.io.IOException;
import java.net.URI;
import java.net.URLEncoder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * Runs the files in docker/monitoring with a real Prometheus, changing only the targets. Needs
 * {@code prometheus} and {@code promtool} on the PATH. It takes two minutes, because the alerts do.
 */
@Tag("compat")
class PrometheusIT extends MonitoringTestBase {

  private static final Path FILES = Path.of("../../docker/monitoring");
  private static final ObjectMapper JSON = new ObjectMapper();

  private final String address = "127.0.0.1:" + FreePorts.find(1);
  @TempDir private Path directory;
  private Process prometheus;

  @BeforeEach
  void startPrometheus() throws Exception {
    String config = Files.readString(FILES.resolve("prometheus.yml"));
    for (int id : cluster.ids()) {
      config = config.replace("127.0.0.1:1990" + id, instance(id));
    }
    Files.writeString(directory.resolve("prometheus.yml"), config);
    Files.copy(FILES.resolve("alerts.yml"), directory.resolve("alerts.yml"));
    assertThat(run("", "promtool", "check", "config", "prometheus.yml")).contains("rules found");
    prometheus =
        command(
                "prometheus",
                "--config.file=prometheus.yml",
                "--storage.tsdb.path=data",
                "--web.listen-address=" + address)
            .redirectOutput(directory.resolve("log").toFile())
            .start();
    await().ignoreExceptions().until(() -> query("up == 1").size() == 3);
  }

  @AfterEach
  void stopPrometheus() throws InterruptedException {
    if (prometheus != null) {
      prometheus.destroyForcibly().waitFor();
    }
  }

  @Test
  void dashboardHasDataAndAlertsFire() throws Exception {
    createTopic("orders", 3);
    client
        .admin()
        .groups()
        .reset("stalled", Map.of(new TopicPartition("orders", 0), 0L), false)
        .join();
    client.admin().queues().create(QueueSpec.of("workers", "orders")).join();
    client.subscribe(fromEarliest("billing", "orders"), MonitoringTestBase::rejectFirst);
    var registry = new SimpleMeterRegistry();
    client.subscribeQueue(
        QueueConsumerConfig.builder("workers")
            .observer(new ClientMetrics(registry, "test"))
            .build(),
        job -> rejectFirst(job.record()));
    assertThat(firingAlerts()).isEmpty();

    List<String> queries =
        JSON.readTree(FILES.resolve("grafana-dashboard.json").toFile()).findValuesAsText("expr");
    await()
        .pollInterval(Duration.ofSeconds(2))
        .untilAsserted(
            () -> {
              produce("orders", 30);
              assertThat(queries).isNotEmpty().allSatisfy(this::assertHasData);
            });
    for (int id : cluster.ids()) {
      assertThat(run(scrape(id), "promtool", "check", "metrics")).isBlank();
    }
    Matcher metric =
        Pattern.compile("millrace_\\w+").matcher(Files.readString(FILES.resolve("alerts.yml")));
    while (metric.find()) {
      // This cluster has no certificates. HttpSecurityIT checks that metric.
      if (!metric.group().equals("millrace_certificate_expiry_seconds")) {
        assertHasData(metric.group());
      }
    }

    String killed = instance(3);
    cluster.kill(3);
    await()
        .atMost(Duration.ofMinutes(6))
        .pollInterval(Duration.ofSeconds(2))
        .untilAsserted(
            () -> {
              produce("orders", 30);
              assertThat(firingAlerts())
                  .containsExactlyInAnyOrder(
                      "Broker " + killed + " is down",
                      "Group stalled makes no progress on orders",
                      "New dead letters in orders.billing.dlq",
                      "New dead letters in orders.workers.dlq");
            });
    assertThat(api("rules").findValuesAsText("health")).containsOnly("ok");
    assertThat(registry.get("millrace.client.handler.duration").timers()).hasSize(2);
  }

  private void assertHasData(String expression) throws IOException {
    assertThat(query(expression.replace("$__rate_interval", "1m")))
        .as(expression)
        .anyMatch(series -> !series.at("/value/1").asText().equals("NaN"));
  }

  private List<String> firingAlerts() throws IOException {
    return api("alerts").findParents("state").stream()
        .filter(alert -> alert.get("state").asText().equals("firing"))
        .map(alert -> alert.at("/annotations/summary").asText())
        .toList();
  }

  private JsonNode query(String expression) throws IOException {
    return api("query?query=" + URLEncoder.encode(expression, UTF_8)).get("result");
  }

  private JsonNode api(String path) throws IOException {
    var response = get("http://" + address + "/api/v1/" + path);
    assertThat(response.statusCode()).as(response.body()).isEqualTo(200);
    return JSON.readTree(response.body()).get("data");
  }

  private String instance(int broker) {
    return URI.create(cluster.httpUrl(broker)).getAuthority();
  }

  private String run(String input, String... arguments) throws Exception {
    Path file = Files.writeString(directory.resolve("input"), input);
    Process process = command(arguments).redirectInput(file.toFile()).start();
    String output = new String(process.getInputStream().readAllBytes(), UTF_8);
    assertThat(process.waitFor()).as(output).isZero();
    return output;
  }

  private ProcessBuilder command(String... arguments) {
    return new ProcessBuilder(arguments).directory(directory.toFile()).redirectErrorStream(true);
  }
}
