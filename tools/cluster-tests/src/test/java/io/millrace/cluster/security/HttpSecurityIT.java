package io.millrace.cluster.security;

import static io.millrace.client.admin.Acl.Operation.READ;
import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.broker.credentials.TestTls;
import io.millrace.client.admin.Acl;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterOperations;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Checks logins and ACLs on the HTTP listener. The name of every protected resource has "payroll".
 */
class HttpSecurityIT {
  private static final Path SOURCES =
      Path.of("../../broker-server/http/src/main/java/io/millrace/http");

  @TempDir private static Path directory;
  private static ClusterFixture secure;
  private static HttpClient http;

  @BeforeAll
  static void start() throws IOException {
    secure = ClusterFixture.builder().brokers(1).http().secure(directory).start();
    http = HttpClient.newBuilder().sslContext(secure.sslContext()).build();
    var admin = secure.client().admin();
    try (var producer = secure.client().producer(Serdes.string(), Serdes.string())) {
      for (String topic : List.of("payroll", "payroll.workers.dlq")) {
        admin.createTopic(TopicSpec.of(topic, 1, 1)).join();
        producer.send(ProducerRecord.of(topic, "key", "payroll data")).join();
      }
    }
    admin.groups().reset("payroll", Map.of(new TopicPartition("payroll", 0), 0L), false).join();
    admin.queues().create(QueueSpec.of("payroll-jobs", "payroll")).join();
    secure.addUser("stranger");
    secure.addUser("monitor", Acl.cluster("monitor", READ));
    secure.addUser(
        "owner",
        Acl.topic("owner", READ, "payroll*"),
        Acl.group("owner", READ, "payroll*"),
        Acl.group("owner", READ, "millrace-dlq"));
  }

  @AfterAll
  static void stop() throws IOException {
    secure.close();
    assertThat(secure.fatalErrors()).isEmpty();
  }

  /** Finds the paths in the source code, so that a new route fails the test until it has a rule. */
  static Stream<String> routes() throws IOException {
    String source =
        Files.readString(SOURCES.resolve("HttpListener.java"))
            + Files.readString(SOURCES.resolve("console/WebConsole.java"));
    var paths =
        Pattern.compile("\"(/[^\"]*\\w)\"")
            .matcher(source)
            .results()
            .map(match -> match.group(1))
            .toList();
    assertThat(paths).contains("/metrics", "/api/records");
    return Stream.concat(paths.stream(), Stream.of("/", "/console/app.js"));
  }

  @ParameterizedTest
  @MethodSource("routes")
  void everyRouteHasARule(String path) {
    switch (path) {
      case "/health/live", "/health/ready" ->
          assertThat(expect(200, path, null)).matches("(live|ready)\n");
      case "/", "/console/app.js", "/api/actions" -> {
        assertNeedsLogin(path);
        expect(200, path, "stranger");
      }
      case "/metrics", "/api/events" -> assertDenied(path, "owner", "monitor");
      case "/api/send", "/api/redrive", "/api/reset" -> {
        assertNeedsLogin(path);
        expect(404, path, ClusterFixture.ADMIN); // A GET must change nothing.
        assertThat(post(path, "monitor").statusCode()).isEqualTo(403);
      }
      case "/api/waiting" -> {
        assertThat(expect(200, path + "?name=payroll-jobs&", "owner")).contains("payroll data");
        expect(403, path + "?name=payroll-jobs&", "monitor");
      }
      case "/api/record" -> {
        assertNeedsLogin(path);
        expect(200, path + "?offset=0&from=0&", "owner");
        expect(403, path + "?offset=0&from=0&", "monitor");
      }
      case "/api/key-partitions" -> {
        expect(200, path + "?key=k&", "owner");
        expect(403, path + "?key=k&", "stranger");
      }
      case "/api/redrive-plan" ->
          assertDenied(path + "?topic=payroll.workers.dlq&count=1&", "monitor", "owner");
      case "/api/reset-plan" ->
          assertDenied(path + "?group=payroll&to=latest&", "stranger", "owner");
      case "/api/records", "/api/search" -> assertDenied(path, "monitor", "owner");
      case "/api/group", "/api/positions" -> assertDenied(path, "stranger", "owner");
      case "/api/cluster", "/api/groups", "/api/queues", "/api/dead-letters" ->
          assertFiltered(path);
      case "/api/clients" -> {
        assertNeedsLogin(path);
        assertThat(expect(200, "/api/clients?topic=&", "stranger"))
            .contains("stranger")
            .doesNotContain("admin", "payroll");
        assertThat(expect(200, "/api/clients?topic=&", "monitor")).contains("stranger");
        expect(403, "/api/clients?topic=payroll&", "stranger");
      }
      case "/api/history" -> {
        assertNeedsLogin(path);
        assertThat(expect(200, path, "owner")).contains("has won");
        expect(404, path, "stranger");
      }
      default -> throw new AssertionError(path + " has no rule. Authorize it and add it here");
    }
  }

  private static void assertDenied(String path, String unauthorized, String authorized) {
    assertNeedsLogin(path);
    assertThat(expect(200, path, authorized)).contains("payroll");
    assertThat(expect(403, path, unauthorized)).contains(unauthorized);
  }

  private static void assertFiltered(String path) {
    assertNeedsLogin(path);
    await().untilAsserted(() -> assertThat(expect(200, path, "owner")).contains("payroll"));
    assertThat(expect(200, path, "stranger")).doesNotContain("payroll");
  }

  private static void assertNeedsLogin(String path) {
    var response = get(http, path, null);
    assertThat(response.statusCode()).isEqualTo(401);
    assertThat(response.headers().firstValue("WWW-Authenticate").orElseThrow())
        .startsWith("Basic ");
    expect(401, path, "unknown");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "Basic",
        "Basic !",
        "Basic YWRtaW4=",
        "Basic YWRtaW46",
        "Basic Og==",
        "Bearer token"
      })
  void malformedCredentialsAreRejected(String header) {
    assertThat(get(http, "/metrics", header).statusCode()).isEqualTo(401);
  }

  @Test
  void brokerHidesTheHistoryOfAHiddenTopic() {
    var operations = ClusterOperations.of(secure.client().admin());
    String group =
        operations.brokerStatus(1).join().getReplicasList().stream()
            .filter(replica -> replica.getTopic().equals("payroll"))
            .findAny()
            .orElseThrow()
            .getGroup();
    assertThat(operations.replicaHistory(1, group).join().getReplicasList()).hasSize(1);
    try (var stranger = secure.connect("stranger")) {
      var status = ClusterOperations.of(stranger.admin()).replicaHistory(1, group).join();
      assertThat(status.getReplicasList()).isEmpty();
    }
  }

  @Test
  void peekHidesKeysFromAUserWhoMayNotRead() {
    try (var monitor = secure.connect("monitor")) {
      assertThat(monitor.admin().queues().peek("payroll-jobs", 1).join().waiting())
          .map(job -> job.status().key())
          .containsExactly("");
    }
  }

  @Test
  void queueOnAHiddenTopicIsListedWithoutCounts() {
    secure.addUser("clerk", Acl.group("clerk", READ, "payroll-jobs"));
    assertThat(expect(200, "/api/queues", "clerk"))
        .contains("payroll-jobs", "need a permission on the topic")
        .doesNotContain("inFlight");
  }

  @Test
  void revocationAppliesToTheNextRequest() {
    var security = secure.client().admin().security();
    Acl acl = Acl.topic("leaver", READ, "payroll");
    secure.addUser("leaver", acl);
    expect(200, "/api/records", "leaver");
    security.setPassword("leaver", "new:pässword").join();
    expect(401, "/api/records", "leaver");
    String renewed = basic("leaver", "new:pässword");
    assertThat(get(http, "/api/records", renewed).statusCode()).isEqualTo(200);
    security.revoke(acl).join();
    assertThat(get(http, "/api/records", renewed).statusCode()).isEqualTo(403);
    security.deleteUser("leaver").join();
    assertThat(get(http, "/api/records", renewed).statusCode()).isEqualTo(401);
  }

  @Test
  void failedLoginsAreLimitedAndLogged() {
    secure.addUser("target");
    for (int i = 0; i < 30; i++) { // A scraper with an old password is no guesser.
      assertThat(get(http, "/", basic("target", "guess")).body()).doesNotContain("too many");
    }
    await()
        .until(
            () ->
                get(http, "/", basic("target", "guess" + UUID.randomUUID()))
                    .body()
                    .contains("too many"));
    assertThat(expect(200, "/api/events", "monitor"))
        .contains("Login as target")
        .doesNotContain("guess");
  }

  @Test
  void metricsSayWhenTheCertificateExpires() throws IOException {
    var tls = TestTls.context(secure.caFile(), secure.issueClientCertificate("monitor"));
    HttpClient client = HttpClient.newBuilder().sslContext(tls).build();
    assertThat(get(client, "/metrics", null).body())
        .as("two years are 63 million seconds")
        .containsPattern("millrace_certificate_expiry_seconds 6[.]3\\d*E7");
  }

  @Test
  void certificateIsEnoughForMetricsButNotForTheConsole() throws IOException {
    var tls = TestTls.context(secure.caFile(), secure.issueClientCertificate("monitor"));
    HttpClient client = HttpClient.newBuilder().sslContext(tls).build();
    assertThat(get(client, "/metrics", null).statusCode()).isEqualTo(200);
    assertThat(get(client, "/", null).statusCode()).isEqualTo(401);
  }

  @Test
  void evictedSessionIsOpenedAgain() {
    expect(200, "/api/records", "owner");
    for (int i = 0; i < 16; i++) {
      secure.addUser("visitor" + i);
      expect(200, "/api/queues", "visitor" + i);
    }
    expect(200, "/api/records", "owner");
  }

  private static String expect(int status, String path, String user) {
    var response =
        get(http, path, user == null ? null : basic(user, ClusterFixture.passwordOf(user)));
    assertThat(response.statusCode())
        .as("%s as %s: %s", path, user, response.body())
        .isEqualTo(status);
    return response.body();
  }

  private static HttpResponse<String> post(String path, String user) {
    String form = "topic=payroll.workers.dlq&value=v&count=1&group=payroll&to=latest";
    var request =
        HttpRequest.newBuilder(URI.create(secure.httpUrl(1) + path))
            .header("Origin", secure.httpUrl(1))
            .header("Authorization", basic(user, ClusterFixture.passwordOf(user)))
            .POST(HttpRequest.BodyPublishers.ofString(form));
    return send(http, request.build());
  }

  private static String basic(String user, String password) {
    return "Basic " + Base64.getEncoder().encodeToString((user + ":" + password).getBytes(UTF_8));
  }

  private static HttpResponse<String> get(HttpClient client, String path, String authorization) {
    var request =
        HttpRequest.newBuilder(
            URI.create(secure.httpUrl(1) + path + "?name=payroll&topic=payroll&partition=0"));
    if (authorization != null) {
      request.header("Authorization", authorization);
    }
    return send(client, request.build());
  }

  /** Retries after 503, because the console's timeouts are short for a busy machine. */
  private static HttpResponse<String> send(HttpClient client, HttpRequest request) {
    return await()
        .pollDelay(Duration.ZERO)
        .until(
            () -> client.send(request, HttpResponse.BodyHandlers.ofString()),
            response -> response.statusCode() != 503);
  }
}
