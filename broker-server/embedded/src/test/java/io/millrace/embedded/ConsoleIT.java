package io.millrace.embedded;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.DeadLetterTopics;
import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** The console's endpoints, without a browser. See also {@link ConsoleBrowserIT}. */
class ConsoleIT {

  private static EmbeddedCluster cluster;
  private static MillraceClient client;

  private record Reply(int status, String headers, String body) {}

  @BeforeAll
  static void start() throws IOException {
    cluster = EmbeddedCluster.builder().brokers(1).http().start();
    client = MillraceClient.connect(cluster.bootstrapServers());
    createTopic("orders", 25);
  }

  @AfterAll
  static void stop() throws IOException {
    client.close();
    cluster.close();
  }

  private static TopicPartition createTopic(String name, int records) {
    client.admin().createTopic(TopicSpec.of(name, 1, 1)).join();
    try (var producer = client.producer(Serdes.string(), Serdes.string())) {
      IntStream.range(0, records)
          .forEach(i -> producer.send(ProducerRecord.of(name, "k" + i, "v")));
    }
    return new TopicPartition(name, 0);
  }

  /** Uses a socket, because HTTP clients refuse to send some of the requests. */
  private static Reply send(EmbeddedCluster target, String request, String host)
      throws IOException {
    URI uri = URI.create(target.httpUrl(1));
    try (var socket = new Socket(uri.getHost(), uri.getPort())) {
      socket
          .getOutputStream()
          .write(
              (request + " HTTP/1.1\r\nHost: " + host + "\r\nConnection: close\r\n\r\n")
                  .getBytes(UTF_8));
      String[] parts =
          new String(socket.getInputStream().readAllBytes(), UTF_8).split("\r\n\r\n", 2);
      return new Reply(Integer.parseInt(parts[0].split(" ")[1]), parts[0], parts[1]);
    }
  }

  /** Retries after the console's short timeout, as the page does. */
  private static Reply get(EmbeddedCluster target, String path) {
    return await()
        .pollDelay(Duration.ZERO)
        .until(() -> send(target, "GET " + path, "localhost"), reply -> reply.status() != 503);
  }

  private static JsonNode api(EmbeddedCluster target, String endpoint) throws IOException {
    Reply reply = get(target, "/api/" + endpoint);
    assertThat(reply.headers()).as(reply.body()).contains("200 OK", "application/json", "nosniff");
    assertThat(reply.body()).doesNotContain("<");
    return new ObjectMapper().readTree(reply.body());
  }

  @Test
  void servesEveryFileThatThePageNeeds() {
    Pattern reference = Pattern.compile("(?:\"console/|from '\\./)([^'\"]+)");
    List<String> paths = new ArrayList<>(List.of("/"));
    for (int i = 0; i < paths.size(); i++) {
      Reply reply = get(cluster, paths.get(i));
      assertThat(reply.headers()).as(paths.get(i)).contains("200 OK", "default-src 'self'");
      reference
          .matcher(reply.body())
          .results()
          .map(match -> "/console/" + match.group(1))
          .filter(path -> !paths.contains(path))
          .forEach(paths::add);
    }
    assertThat(paths).contains("/console/preact.js", "/console/uplot.js", "/console/uplot.css");
  }

  @ParameterizedTest
  @CsvSource({
    "400, /console/../../logback.xml",
    "400, /console/%2e%2e/HttpListener.class",
    "404, /console/WebConsole.class",
    "404, /console/missing.js",
    "404, /api/missing",
    "400, /api/group",
    "400, /api/group?name=",
    "400, /api/group?name=%3Cscript%3E%0A",
    "404, /api/group?name=%3Cscript%3E",
    "404, /api/group?name=missing",
    "400, /api/records?topic=orders&partition=-1",
    "400, /api/records?topic=orders&partition=4294967296",
    "400, /api/records?topic=orders&partition=0&offset=%3Cb%3E",
    "404, /api/records?topic=orders&partition=1",
    "404, /api/positions?topic=missing&partition=0"
  })
  void rejectsBadRequestsInPlainText(int status, String path) {
    Reply reply = get(cluster, path);
    assertThat(reply.status()).as(reply.body()).isEqualTo(status);
    assertThat(reply.headers()).contains("text/plain", "nosniff");
  }

  @Test
  void rejectsForeignHostsAndWrites() throws IOException {
    assertThat(send(cluster, "GET /api/cluster", "evil.example").status()).isBetween(400, 499);
    assertThat(send(cluster, "DELETE /api/group?name=a", "localhost").status()).isEqualTo(405);
  }

  @ParameterizedTest
  @CsvSource({"'', 15, 10, 5, ''", "0, 0, 10, '', 10", "20, 20, 5, 10, ''", "99, 15, 10, 5, ''"})
  void pagesThroughRecords(String offset, int first, int count, String older, String newer)
      throws IOException {
    JsonNode page = api(cluster, "records?topic=orders&partition=0&offset=" + offset);
    assertThat(page.get("records")).hasSize(count);
    assertThat(page.at("/records/0/key/text").asText()).isEqualTo("k" + first);
    assertThat(page.path("older").asText()).isEqualTo(older);
    assertThat(page.path("newer").asText()).isEqualTo(newer);
  }

  @Test
  void pagesAcrossTheGapsOfACompactedTopic() throws IOException {
    TopicSpec spec =
        TopicSpec.builder("prices")
            .partitions(1)
            .replicas(1)
            .cleanupPolicy(CleanupPolicy.COMPACT)
            .maxCompactionLag(Duration.ofSeconds(1))
            .build();
    client.admin().createTopic(spec).join();
    try (var producer = client.producer(Serdes.string(), Serdes.string())) {
      IntStream.range(0, 2500)
          .forEach(i -> producer.send(ProducerRecord.of("prices", "k" + i / 100, "v")));
    }
    String endpoint = "records?topic=prices&partition=0&offset=";
    await().until(() -> api(cluster, endpoint + 2400).get("records").size() == 1);

    JsonNode latest = api(cluster, endpoint);
    assertThat(latest.get("records")).hasSize(10);
    assertThat(latest.at("/records/0/key/text").asText()).isEqualTo("k15");
    JsonNode older = api(cluster, endpoint + latest.get("older"));
    assertThat(older.at("/records/0/key/text").asText()).isEqualTo("k5");
  }

  @Test
  void pagesAcrossAbortedRecords() throws IOException {
    createTopic("torn", 15);
    try (var producer = client.transactionalProducer("console", Serdes.string(), Serdes.string())) {
      var keys = IntStream.range(0, 30).mapToObj(i -> "aborted").toList();
      assertThatThrownBy(
              () ->
                  producer.transact(
                      tx -> {
                        keys.forEach(key -> tx.send(ProducerRecord.of("torn", key, "v")).join());
                        throw new ArithmeticException();
                      }))
          .isInstanceOf(ArithmeticException.class);
    }
    String endpoint = "records?topic=torn&partition=0&offset=";

    JsonNode latest = api(cluster, endpoint);
    assertThat(latest.get("records")).hasSize(10);
    assertThat(latest.at("/records/0/key/text").asText()).isEqualTo("k5");
    JsonNode inside = api(cluster, endpoint + 30);
    assertThat(inside.get("records")).isEmpty();
    assertThat(inside.get("older").asLong()).isEqualTo(5);
  }

  @Test
  void previewsMarkupBinaryAndLargeValues() throws IOException {
    createTopic("odd", 0);
    assertThat(api(cluster, "records?topic=odd&partition=0").get("records")).isEmpty();
    try (var producer = client.producer()) {
      for (String text : List.of("<script>\n", "\u001b[2J", "a\u202e", "€".repeat(100_000))) {
        producer.send(ProducerRecord.of("odd", text.getBytes(UTF_8)));
      }
      producer.send(ProducerRecord.of("odd", new byte[] {'a', (byte) 0xe2}));
    }
    JsonNode page = api(cluster, "records?topic=odd&partition=0");
    assertThat(page.findValues("value"))
        .map(value -> value.get("text").asText())
        .containsExactly("<script>\n", "1b 5b 32 4a", "61 e2 80 ae", "€".repeat(4096 / 3), "61 e2");
    assertThat(page.at("/records/3/value/truncated").asBoolean()).isTrue();
  }

  @Test
  void doesNotDecodeABatchThatCouldExhaustTheHeap() {
    long limit = Runtime.getRuntime().maxMemory() / 128;
    assumeTrue(limit < 12 << 20, "a larger heap has room for any batch");
    client
        .admin()
        .createTopic(
            TopicSpec.builder("large").partitions(1).replicas(1).maxRecordBytes(12 << 20).build())
        .join();
    client.producer().send(ProducerRecord.of("large", new byte[(int) limit])).join();

    Reply reply = get(cluster, "/api/records?topic=large&partition=0");
    assertThat(reply.status()).isEqualTo(422);
    assertThat(reply.body()).contains("the limit is " + limit);
  }

  @Test
  void explainsLagAndCountsOpenDeadLetters() throws IOException {
    var processed = List.of(new ProcessedRange(3, 4));
    client.admin().markProcessed("billing", new TopicPartition("orders", 0), 1, processed).join();
    client
        .admin()
        .markProcessed(
            DeadLetterTopics.PROGRESS_GROUP, createTopic("orders.billing.dlq", 5), 1, processed)
        .join();

    assertThat(api(cluster, "groups").findValuesAsText("name")).containsExactly("billing");
    assertThat(api(cluster, "group?name=billing").at("/partitions/0/reasons").toString())
        .contains("the group has no members", "offset 1 ");
    assertThat(api(cluster, "positions?topic=orders&partition=0").at("/0/lag").asInt())
        .isEqualTo(23);
    assertThat(api(cluster, "dead-letters").findValuesAsText("open")).containsExactly("3");
  }

  @Test
  void describesTheClusterWhenFirstOpenedWithoutAQuorum() throws IOException {
    try (var three = EmbeddedCluster.builder().brokers(3).http().start()) {
      three.kill(2);
      three.kill(3);
      await()
          .untilAsserted(
              () ->
                  assertThat(api(three, "cluster").at("/metadata/problems"))
                      .map(JsonNode::asText)
                      .containsExactly(
                          "no leader", "broker 2 does not respond", "broker 3 does not respond"));
    }
  }
}
