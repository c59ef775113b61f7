package io.millrace.cluster.monitoring;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.Header;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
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

  private static ClusterFixture cluster;
  private static MillraceClient client;

  private record Reply(int status, String headers, String body) {}

  @BeforeAll
  static void start() throws IOException {
    cluster = ClusterFixture.builder().brokers(1).http().start();
    client = cluster.connect();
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
  private static Reply send(ClusterFixture target, String request, String host) throws IOException {
    return exchange(target, request + " HTTP/1.1\r\nHost: " + host + "\r\n\r\n");
  }

  private static Reply exchange(ClusterFixture target, String request) throws IOException {
    URI uri = URI.create(target.httpUrl(1));
    try (var socket = new Socket(uri.getHost(), uri.getPort())) {
      socket.getOutputStream().write(request.getBytes(UTF_8));
      String[] parts =
          new String(socket.getInputStream().readAllBytes(), UTF_8).split("\r\n\r\n", 2);
      return new Reply(Integer.parseInt(parts[0].split(" ")[1]), parts[0], parts[1]);
    }
  }

  /** Retries after the console's short timeout, as the page does. */
  private static Reply get(ClusterFixture target, String path) {
    return await()
        .pollDelay(Duration.ZERO)
        .until(() -> send(target, "GET " + path, "localhost"), reply -> reply.status() != 503);
  }

  private static JsonNode api(ClusterFixture target, String endpoint) throws IOException {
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
    "404, /api/send?topic=orders&value=v",
    "400, /api/group",
    "400, /api/group?name=",
    "400, /api/group?name=%3Cscript%3E%0A",
    "404, /api/group?name=%3Cscript%3E",
    "404, /api/group?name=missing",
    "400, /api/records?topic=orders&partition=-1",
    "400, /api/records?topic=orders&partition=4294967296",
    "400, /api/records?topic=orders&partition=0&offset=%3Cb%3E",
    "400, /api/records?topic=orders&partition=0&time=yesterday",
    "400, /api/records?topic=orders&partition=0&time=1&offset=1",
    "400, /api/search?topic=orders&partition=0&hex=on&key=abc",
    "400, /api/search?topic=orders&partition=0&hex=on&key=%3Cb%3E0",
    "404, /api/records?topic=orders&partition=1",
    "404, /api/search?topic=orders&partition=1&key=k",
    "404, /api/record?topic=orders&partition=0&offset=25&from=0",
    "400, /api/record?topic=orders&partition=0&offset=0&from=99",
    "404, /api/history?topic=orders&partition=1",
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
  @CsvSource({"'', 15, 10, 15, ''", "0, 0, 10, '', 10", "20, 20, 5, 20, ''", "99, 15, 10, 15, ''"})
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
    JsonNode older = api(cluster, endpoint + "&end=" + latest.get("older").asText());
    assertThat(older.at("/records/0/key/text").asText()).isEqualTo("k5");
    assertThat(search("prices", "key=k7")).containsExactly(799L);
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
    assertThat(inside.get("older").asLong()).isEqualTo(30);
    assertThat(search("torn", "key=aborted")).isEmpty();
  }

  /** Continues a search to the end of the log, and returns the offsets that it has found. */
  private static List<Long> search(String topic, String parameters) throws IOException {
    List<Long> found = new ArrayList<>();
    String offset = "";
    do {
      JsonNode page =
          api(
              cluster,
              "search?topic=%s&partition=0&%s&offset=%s".formatted(topic, parameters, offset));
      page.get("records").forEach(record -> found.add(record.get("offset").asLong()));
      assertThat(page.at("/to").asLong() - page.at("/from").asLong()).isBetween(0L, 100_000L);
      offset = page.get("to").equals(page.get("end")) ? "" : page.get("to").asText();
    } while (!offset.isEmpty());
    return found;
  }

  @Test
  void searchesALongLogInBoundedSteps() throws IOException {
    createTopic("long", 0);
    assertThat(search("long", "key=k")).isEmpty();
    try (var producer = client.producer()) {
      for (int i = 0; i < 120_000; i++) {
        byte[] key = i < 25 || i == 119_999 ? new byte[] {0, -1} : null;
        producer.send(ProducerRecord.of("long", key, new byte[0]));
      }
    }
    assertThat(search("long", "key=00+FF&hex=on")).hasSize(26).isSorted().endsWith(24L, 119_999L);
    client.admin().deleteRecords(new TopicPartition("long", 0), 24).join();
    assertThat(search("long", "key=00ff&hex=on")).containsExactly(24L, 119_999L);
    assertThat(get(cluster, "/api/search?topic=long&partition=0&key=" + "k".repeat(513)).body())
        .contains("513 bytes", "the limit is 512", "millrace consume");
  }

  @Test
  void pagesThroughAWholeTopicInBothDirections() throws IOException {
    client.admin().createTopic(TopicSpec.of("wide", 4, 1)).join();
    List<String> all = IntStream.range(0, 35).mapToObj(Integer::toString).toList();
    long now = System.currentTimeMillis();
    try (var producer = client.producer(Serdes.string(), Serdes.string())) {
      for (int i = 0; i < all.size(); i++) {
        producer.send(
            ProducerRecord.of("wide", i < 20 ? i % 3 : 1, (String) null, all.get(i))
                .withTimestamp(now + i));
      }
    }
    List<String> backwards = new ArrayList<>();
    for (String end = ""; end != null; ) {
      JsonNode page = api(cluster, "records?topic=wide&end=" + end);
      backwards.addAll(0, page.findValuesAsText("text"));
      end = page.path("older").textValue();
    }
    List<String> forwards = new ArrayList<>();
    for (String offset = "0"; offset != null; ) {
      JsonNode page = api(cluster, "records?topic=wide&offset=" + offset);
      forwards.addAll(page.findValuesAsText("text"));
      offset = page.path("newer").textValue();
    }
    assertThat(forwards).isEqualTo(all).isEqualTo(backwards);
    assertThat(api(cluster, "records?topic=wide&skip=1.2").findValuesAsText("partition"))
        .hasSize(7)
        .containsOnly("0");
  }

  @Test
  void searchesValuesAndHeaders() throws IOException {
    createTopic("traced", 1);
    try (var producer = client.producer(Serdes.string(), Serdes.string())) {
      producer.send(ProducerRecord.of("traced", "k", "x".repeat(9000) + "Köln"));
      producer.send(
          ProducerRecord.of("traced", "k", (String) null)
              .withHeaders(
                  List.of(new Header("empty", null), new Header("trace", "a=42".getBytes(UTF_8)))));
    }
    assertThat(search("traced", "value=xK%C3%B6l")).containsExactly(1L);
    for (String header : List.of("42", "empty", "trace%3D", "trace%3Da%3D4")) {
      assertThat(search("traced", "header=" + header)).as(header).containsExactly(2L);
    }
    assertThat(search("traced", "header=empty%3D42")).isEmpty();
    assertThat(search("traced", "header=42&value=x")).isEmpty();
  }

  private static Reply post(ClusterFixture target, String action, String form) throws IOException {
    return exchange(
        target,
        "POST /api/%s HTTP/1.1\r\nHost: localhost\r\nOrigin: http://localhost\r\nContent-Length: %s\r\n\r\n%s"
            .formatted(action, form.length(), form));
  }

  @Test
  void actionsAreOffBehindAProxyWithoutLogins() throws IOException {
    try (var proxied =
        ClusterFixture.builder()
            .brokers(1)
            .http()
            .setting("http.allowed.hosts", "ops.example")
            .topic("orders", 1)
            .start()) {
      assertThat(post(proxied, "send", "topic=orders&value=v").body())
          .contains("Actions need auth.enabled");
    }
  }

  @Test
  void redriveDoesNotDecodeARecordThatCouldFillTheHeap() throws IOException {
    createTopic("big", 0);
    client
        .admin()
        .createTopic(TopicSpec.builder("big.g.dlq").partitions(1).maxRecordBytes(4 << 20).build())
        .join();
    var producer = client.producer(Serdes.string(), Serdes.string());
    producer.send(ProducerRecord.of("big.g.dlq", "k0", "v"));
    producer.send(ProducerRecord.of("big.g.dlq", "k1", "v".repeat(3 << 20))).join();
    String error = post(cluster, "redrive", "topic=big.g.dlq&to=big&count=2").body();
    client.admin().deleteTopic("big.g.dlq").join();
    assertThat(error).contains("offset 1 ", "use millrace dlq");
    assertThat(search("big", "key=k0")).containsExactly(0L);
  }

  @Test
  void findsTheFirstRecordAtOrAfterATime() throws IOException {
    createTopic("timed", 0);
    long now = System.currentTimeMillis();
    try (var producer = client.producer(Serdes.string(), Serdes.string())) {
      for (int i = 0; i < 30; i++) {
        producer.send(ProducerRecord.of("timed", "k" + i % 2, "v").withTimestamp(now + 10 * i));
      }
    }
    String endpoint = "records?topic=timed&partition=0&time=";
    assertThat(api(cluster, endpoint + (now + 41)).at("/records/0/offset").asInt()).isEqualTo(5);
    assertThat(api(cluster, endpoint + (now + 999)).at("/records/0/offset").asInt()).isEqualTo(20);
    assertThat(search("timed", "key=k0&time=" + (now + 241))).containsExactly(26L, 28L);
  }

  @Test
  void tailEndsAtTheGivenHighWatermarkOrAnOpenTransaction() throws IOException {
    createTopic("tail", 15);
    String endpoint = "records?topic=tail&partition=0&end=";
    JsonNode page = api(cluster, endpoint + 12);
    assertThat(page.at("/records/9/offset").asInt()).isEqualTo(11);
    assertThat(page.get("heldBack").asBoolean()).isFalse();
    try (var producer = client.transactionalProducer("tail", Serdes.string(), Serdes.string())) {
      producer.transact(
          tx -> {
            tx.send(ProducerRecord.of("tail", "open", "v")).join();
            assertThat(get(cluster, "/api/" + endpoint + 16).body())
                .contains("\"heldBack\":true", "\"end\":\"15\"")
                .doesNotContain("open");
          });
    }
  }

  @Test
  void tellsWhoVotedAndWhereTheNewTermBegins() throws IOException {
    try (var three = ClusterFixture.builder().brokers(3).http().start();
        var writer = MillraceClient.connect(three.bootstrapServers())) {
      writer.admin().createTopic(TopicSpec.of("orders", 1, 3)).join();
      writer.producer().send(ProducerRecord.of("orders", new byte[1])).join();
      int old = three.leaderOf("orders", 0);
      three.kill(old);
      int winner = await().until(() -> three.leaderOf("orders", 0), id -> id != 0);
      int voter = 6 - old - winner;
      three.start(old);
      await()
          .untilAsserted(
              () -> {
                JsonNode replicas = api(three, "history?topic=orders&partition=0");
                assertThat(replicas.findValuesAsText("text"))
                    .contains(
                        "Broker %s asks for pre-votes".formatted(winner),
                        "Broker %s grants broker %s its pre-vote".formatted(voter, winner),
                        "Broker %s votes for broker %s".formatted(voter, winner),
                        "Broker %s follows broker %s".formatted(old, winner));
                assertThat(replicas)
                    .map(each -> each.at("/terms/0/start").asInt())
                    .containsExactly(1, 1, 1);
              });
      assertThat(api(three, "history").findValuesAsText("kind")).contains("STARTED_FOLLOWING");
    }
  }

  @Test
  void explainsAnElectionThatTheNetworkPrevents() throws IOException {
    try (var three = ClusterFixture.builder().brokers(3).stableLeaders(false).http().start()) {
      three.isolate(1);
      three.isolate(2);
      await()
          .untilAsserted(
              () ->
                  assertThat(api(three, "cluster").at("/metadata/whyNoLeader").asText())
                      .endsWith("2 of 3 votes, but the network separates brokers 1, 2 and 3."));
      await()
          .untilAsserted(
              () ->
                  assertThat(api(three, "history").findValuesAsText("text"))
                      .anyMatch(
                          text ->
                              text.endsWith("steps down: it has lost contact with a majority")));
    }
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
  void previewsALargeRecord() throws IOException {
    client
        .admin()
        .createTopic(
            TopicSpec.builder("large").partitions(1).replicas(1).maxRecordBytes(12 << 20).build())
        .join();
    client.producer().send(ProducerRecord.of("large", new byte[10 << 20])).join();

    JsonNode page = api(cluster, "records?topic=large&partition=0");
    assertThat(page.at("/records/0/value/size").asInt()).isEqualTo(10 << 20);
    JsonNode chunk = api(cluster, "record?topic=large&partition=0&offset=0&from=0");
    assertThat(chunk.get("size").asInt()).isGreaterThan(10 << 20);
    assertThat(chunk.get("base64").binaryValue().length).isEqualTo(512 << 10);
  }

  @Test
  void keyPartitionsIncludeThoseFromBeforeTheTopicGrew() throws IOException {
    createTopic("grown", 0);
    client.admin().alterTopic("grown", TopicChange.builder().partitions(5).build()).join();
    // Modulo 5, the key's Murmur2 hash is 4, and its CRC-32 is 2.
    assertThat(api(cluster, "key-partitions?topic=grown&key=a"))
        .map(JsonNode::asInt)
        .containsExactly(4, 0, 2);
  }

  @Test
  void resetAppliesItsPreviewAndActionsAreEvents() throws IOException {
    var partition = createTopic("audited", 3);
    String form = "group=auditors&topic=audited&to=latest";
    String position = api(cluster, "reset-plan?" + form).get("to").asText();
    assertThat(client.admin().committedOffsets("auditors", List.of(partition)).join()).isEmpty();

    post(cluster, "send", "topic=audited&value=later");
    post(cluster, "reset", form + "&position=" + position);

    var offsets = client.admin().committedOffsets("auditors", List.of(partition)).join();
    client.admin().groups().delete("auditors", false).join();
    assertThat(offsets.get(partition).offset()).isEqualTo(3);
    assertThat(api(cluster, "events").toString())
        .contains(
            "sent a record to audited-0 at offset 3",
            "reset group auditors in audited. To go back: bin/millrace group reset",
            "--bootstrap=" + cluster.bootstrapServers());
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
    try (var three = ClusterFixture.builder().brokers(3).http().start()) {
      three.kill(2);
      three.kill(3);
      await()
          .untilAsserted(
              () ->
                  assertThat(api(three, "cluster").at("/metadata/problems"))
                      .map(JsonNode::asText)
                      .containsExactly(
                          "no leader", "broker 2 does not respond", "broker 3 does not respond"));
      assertThat(api(three, "cluster").at("/metadata/whyNoLeader").asText())
          .startsWith("A leader needs 2 of 3 votes, but only broker 1 is reachable");
    }
  }
}
