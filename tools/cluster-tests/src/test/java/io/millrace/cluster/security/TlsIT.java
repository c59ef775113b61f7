package io.millrace.cluster.security;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.catchThrowable;
import static org.awaitility.Awaitility.await;

import io.millrace.auth.CertificateAuthority;
import io.millrace.broker.config.TlsFiles;
import io.millrace.client.ClientConfig;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Acl;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.QueueSpec;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.errors.AuthenticationException;
import io.millrace.client.errors.AuthorizationException;
import io.millrace.client.internal.util.Futures;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.cluster.replication.SteadyLoad;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.common.TopicPartition;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.net.HttpURLConnection;
import java.net.URI;
import java.nio.file.Path;
import java.security.cert.Certificate;
import java.time.Duration;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.Function;
import java.util.stream.IntStream;
import javax.net.ssl.SSLSocket;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Tests the Java client against TLS and logins. The clients' timeouts exceed the test's, so an
 * error that is retried instead of reported fails the test.
 */
class TlsIT {

  private static final Duration FOREVER = Duration.ofHours(1);
  private static final String TOPIC = "untouched";
  private static final String QUEUE = "jobs";
  private static final ProducerRecord<byte[], byte[]> RECORD =
      ProducerRecord.of(TOPIC, null, new byte[1]);

  @TempDir static Path directory;
  private static ClusterFixture secure;
  private static Admin admin;

  @BeforeAll
  static void start() throws IOException {
    secure =
        ClusterFixture.builder()
            .brokers(1)
            .kafka()
            .http()
            .setting("max.frame.bytes", "1MiB")
            .setting("network.in.bytes", "1MiB")
            .setting("auth.max.failed.logins", 1000)
            .secure(directory)
            .start();
    admin = secure.client().admin();
    createTopic(TOPIC);
    admin.queues().create(QueueSpec.of(QUEUE, TOPIC)).join();
  }

  @AfterEach
  void nothingWasStored() {
    var partition = new TopicPartition(TOPIC, 0);
    var offsets = admin.listOffsets(List.of(partition), OffsetSpec.latest()).join();
    assertThat(offsets.get(partition).offset()).isZero();
  }

  @AfterAll
  static void stop() throws IOException {
    secure.close();
  }

  @Test
  void wrongPassword() {
    assertLoginFails(secure.clientConfig().credentials(ClusterFixture.ADMIN, "wrong"), "password");
  }

  @Test
  void noCredentials() {
    assertLoginFails(secure.clientConfig(), "password");
  }

  @Test
  void wrongHostName() {
    String address = secure.addressOf(1).replace("127.0.0.1", "localhost");
    assertLoginFails(asAdmin(address).tls(secure.caFile()), "matching localhost");
  }

  @Test
  void bootstrapSkipsABrokerWithABadCertificate() {
    String good = secure.addressOf(1);
    String bad = good.replace("127.0.0.1", "localhost");
    for (String addresses : List.of(good + "," + bad, bad + "," + good)) {
      var config = asAdmin(addresses).tls(secure.caFile()).connectTimeout(Duration.ofMinutes(1));
      try (MillraceClient client = MillraceClient.connect(config.build())) {
        assertThat(client.admin().listTopics().join()).contains(TOPIC);
      }
    }
  }

  @Test
  void aStoppedBrokerDoesNotHideAFailedLogin() {
    assertLoginFails(asAdmin(secure.addressOf(1) + ",127.0.0.1:1"), "requires TLS");
  }

  @Test
  void untrustedAuthority() throws IOException {
    var other = new CertificateAuthority(directory.resolve("other"));
    String address = secure.addressOf(1);
    assertLoginFails(asAdmin(address).tls(), "not trusted");
    assertLoginFails(asAdmin(address).tls(other.certificate()), "not trusted");

    TlsFiles forged = other.issue(ClusterFixture.ADMIN);
    assertLoginFails(
        secure.clientConfig().clientCertificate(forged.certificate(), forged.key()), "certificate");
  }

  @Test
  void expiredCertificate() throws IOException {
    TlsFiles expired = secure.ca().issue("expired", Duration.ofDays(1000), "127.0.0.1");
    var builder =
        ClusterFixture.builder()
            .setting("tls.certificate", expired.certificate())
            .setting("tls.key", expired.key());
    try (ClusterFixture cluster = builder.brokers(1).start()) {
      assertLoginFails(asAdmin(cluster.addressOf(1)).tls(secure.caFile()), "has expired");
    }
  }

  @Test
  void plaintextToATlsPort() throws IOException {
    assertLoginFails(asAdmin(secure.addressOf(1)), "requires TLS");

    var url = URI.create(secure.httpUrl(1).replace("https", "http") + "/health/live");
    var http = (HttpURLConnection) url.toURL().openConnection();
    assertThat(http.getResponseCode()).isEqualTo(400);
    assertThat(http.getErrorStream()).asString(UTF_8).contains("requires TLS");
  }

  @Test
  void tlsToAPlaintextPort() throws IOException {
    try (ClusterFixture cluster = ClusterFixture.builder().brokers(1).start()) {
      assertLoginFails(asAdmin(cluster.addressOf(1)).tls(secure.caFile()), "does not use TLS");
    }
  }

  @Test
  void aCertificateLogsInAndIsSubjectToAcls() throws IOException {
    admin.security().createUser("sensor").join();
    TlsFiles files = secure.issueClientCertificate("sensor");
    assertEveryApiFails(
        secure.clientConfig().clientCertificate(files.certificate(), files.key()),
        AuthorizationException.class,
        "sensor");
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void revocationStopsRunningClients(boolean deleteUser) throws Throwable {
    String name = "revoked-" + deleteUser;
    createTopic(name);
    admin.queues().create(QueueSpec.of(name + "-jobs", name)).join();
    Acl topics = Acl.topic(name, Acl.Operation.ADMIN, name + "*");
    secure.addUser(name, topics, Acl.group(name, Acl.Operation.READ, "*"));
    try (MillraceClient client = secure.connect(name)) {
      var producer = client.producer();
      ThrowingCallable send =
          () -> producer.send(ProducerRecord.of(name, null, new byte[1])).join();
      send.call();
      var reader = client.reader();
      reader.assignAll(name);
      var consumer = client.consumer(ConsumerConfig.builder(name, name).build());
      var jobs = client.queueConsumer(QueueConsumerConfig.builder(name + "-jobs").build());
      List<Function<Duration, List<?>>> polls = List.of(reader::poll, consumer::poll, jobs::poll);
      polls.forEach(poll -> assertThat(poll.apply(FOREVER)).hasSize(1));

      (deleteUser ? admin.security().deleteUser(name) : admin.security().revoke(topics)).join();

      Class<?> type = deleteUser ? AuthenticationException.class : AuthorizationException.class;
      assertFails(send, type, "");
      polls.forEach(poll -> assertFails(() -> poll.apply(FOREVER), type, ""));
    }
  }

  /** The broker has memory for one such request, so the others wait with decrypted data. */
  @Test
  void largeRecordsArriveIntact() {
    createTopic("large");
    secure.addUser("large", Acl.topic("large", Acl.Operation.ADMIN, "large"));
    byte[] value = new byte[700_000];
    new Random(1).nextBytes(value);
    try (var first = secure.connect("large");
        var second = secure.connect("large")) {
      var producers = List.of(first.producer(), second.producer());
      IntStream.range(0, 16)
          .mapToObj(i -> producers.get(i % 2).send(ProducerRecord.of("large", null, value)))
          .toList()
          .forEach(CompletableFuture::join);
      var reader = first.reader();
      reader.assignAll("large");
      while (reader.position(new TopicPartition("large", 0)) < 16) {
        reader.poll(FOREVER).forEach(record -> assertThat(record.value()).isEqualTo(value));
      }
    }
  }

  @Test
  void rotatingTheCertificateFailsNoSend() throws Exception {
    createTopic("steady");
    createTopic("reconnecting");
    try (var load = new SteadyLoad(secure.client(), "steady")) {
      await().until(() -> load.hasAcked(0));
      for (int rotation = 0; rotation < 2; rotation++) {
        Set<Certificate> previous = presentedCertificates();
        secure.ca().issue(ClusterFixture.SERVER, "127.0.0.1");
        do {
          try (MillraceClient client = secure.connect(ClusterFixture.ADMIN)) {
            client.producer().send(ProducerRecord.of("reconnecting", null, new byte[1])).join();
          }
        } while (!Collections.disjoint(presentedCertificates(), previous));
      }
      int next = load.next();
      await().until(() -> load.hasAcked(next));
      load.stop(secure);
      assertThat(load.failures()).isEmpty();
      load.verify(secure.client());
    }
  }

  /** Asks all three listeners. */
  private static Set<Certificate> presentedCertificates() throws IOException {
    ClusterFixture cluster = secure;
    Set<Certificate> certificates = new HashSet<>();
    for (String address :
        List.of(cluster.addressOf(1), cluster.kafkaBootstrapServers(), cluster.httpUrl(1))) {
      int port = Integer.parseInt(address.replaceFirst(".*:", ""));
      try (var socket =
          (SSLSocket) secure.sslContext().getSocketFactory().createSocket("127.0.0.1", port)) {
        certificates.add(socket.getSession().getPeerCertificates()[0]);
      }
    }
    return certificates;
  }

  private static void createTopic(String name) {
    admin.createTopic(TopicSpec.of(name, 1, 1)).join();
  }

  private static ClientConfig.Builder asAdmin(String address) {
    return ClientConfig.builder(address)
        .credentials(ClusterFixture.ADMIN, ClusterFixture.passwordOf(ClusterFixture.ADMIN));
  }

  private static void assertLoginFails(ClientConfig.Builder config, String cause) {
    assertEveryApiFails(config, AuthenticationException.class, cause);
  }

  private static void assertEveryApiFails(
      ClientConfig.Builder builder, Class<?> type, String cause) {
    ClientConfig config = builder.requestTimeout(FOREVER).unknownTopicTimeout(FOREVER).build();
    var producer = ProducerConfig.builder().deliveryTimeout(FOREVER).build();
    List<Function<MillraceClient, ?>> operations =
        List.of(
            client -> client.admin().deleteTopic(TOPIC).join(),
            client -> client.admin().groups().describe("group").join(),
            client -> client.producer(producer).send(RECORD).join(),
            client -> client.reader().assignAll(TOPIC),
            client -> client.consumer(ConsumerConfig.builder("group", TOPIC).build()).poll(FOREVER),
            client ->
                client.queueConsumer(QueueConsumerConfig.builder(QUEUE).build()).poll(FOREVER));
    for (var operation : operations) {
      try (MillraceClient client = MillraceClient.connect(config)) {
        assertThat(assertFails(() -> operation.apply(client), type, cause).outcome())
            .isEqualTo(Outcome.NOT_DONE);
      }
    }
  }

  private static MillraceException assertFails(
      ThrowingCallable operation, Class<?> type, String cause) {
    Throwable error = Futures.unwrap(catchThrowable(operation));
    assertThat(error).isInstanceOf(type).hasMessageContaining(cause);
    return (MillraceException) error;
  }
}
