package io.millrace.cluster.security;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.auth.CertificateAuthority;
import io.millrace.broker.BrokerInternals;
import io.millrace.broker.config.TlsFiles;
import io.millrace.broker.credentials.ClusterSecret;
import io.millrace.broker.credentials.ClusterSecretFile;
import io.millrace.broker.net.RawClient;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicSpec;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.common.ErrorCode;
import io.millrace.embedded.ClusterFixture;
import io.millrace.inspect.ClusterOperations;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.BrokerStatusResponse;
import io.millrace.protocol.message.Gauge;
import io.millrace.protocol.message.RaftHeader;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests peer authentication between real brokers, with and without TLS. */
class PeerAuthenticationIT {

  @TempDir Path dir;
  private ClusterFixture cluster;
  private MillraceClient client;

  @AfterEach
  void stop() throws Exception {
    if (client != null) {
      client.close();
    }
    if (cluster != null) {
      cluster.close();
    }
  }

  private void start(ClusterFixture.Builder options) throws Exception {
    cluster = options.start();
    client = cluster.connect();
  }

  private RawClient connect(int broker) throws IOException {
    InetSocketAddress address = cluster.broker(broker).address();
    return new RawClient(new InetSocketAddress(address.getHostString(), address.getPort()));
  }

  private ClusterSecret secret() {
    return ClusterSecretFile.read(cluster.secretFile());
  }

  private long gauge(int broker, String name) throws Exception {
    return status(broker).getGaugesList().stream()
        .filter(gauge -> gauge.getName().equals(name))
        .mapToLong(Gauge::getUsed)
        .findFirst()
        .orElseThrow();
  }

  private BrokerStatusResponse status(int broker) throws Exception {
    try (MillraceClient own = MillraceClient.connect(cluster.addressOf(broker))) {
      return ClusterOperations.of(own.admin()).brokerStatus(broker).get();
    }
  }

  private void produce(String topic, int count) throws Exception {
    List<CompletableFuture<RecordMetadata>> acks = new ArrayList<>();
    try (Producer<byte[], byte[]> producer = client.producer()) {
      for (int i = 0; i < count; i++) {
        byte[] value = ("v" + i).getBytes(StandardCharsets.UTF_8);
        acks.add(producer.send(ProducerRecord.of(topic, null, value)));
      }
      for (CompletableFuture<RecordMetadata> ack : acks) {
        ack.get();
      }
    }
  }

  private void awaitConnected(int broker, int other) {
    cluster.await(
        broker + " knows " + other,
        () ->
            BrokerInternals.knowsPeer(cluster.broker(broker), other)
                && BrokerInternals.knowsPeer(cluster.broker(other), broker));
  }

  /** A single broker has no peers, so any parsed message would be unauthenticated. */
  @Test
  void parsesNoUnauthenticatedRaftMessage() throws Exception {
    start(ClusterFixture.builder().brokers(1));
    long term = status(1).getReplicas(0).getTerm();
    String group = status(1).getReplicas(0).getGroup() + "-" + cluster.clusterId();
    byte[] vote = RawClient.vote(group);
    try (RawClient stranger = connect(1)) {
      stranger.send(ApiKind.RAFT, 1, RaftHeader.getDefaultInstance(), vote);
      assertThat(stranger.read().error().getCode()).isEqualTo(ErrorCode.UNAUTHENTICATED.number());
      assertThat(stranger.isClosed()).isTrue();
    }
    try (RawClient stranger = connect(1)) {
      RawClient.Response response =
          stranger.peerHello(cluster.clusterId(), 2, ClusterSecret.random());
      assertThat(response.error().getCode()).isEqualTo(ErrorCode.UNAUTHENTICATED.number());
      assertThat(stranger.isClosed()).isTrue();
    }
    try (RawClient stranger = connect(1)) {
      stranger.write(new byte[] {22, 3, 1, 2, 0});
      assertThat(stranger.readToEnd()).contains("does not use TLS");
    }
    assertThat(gauge(1, "millrace.raft.messages")).isZero();
    assertThat(gauge(1, "millrace.connections.closed,reason=UNAUTHENTICATED")).isEqualTo(2);
    assertThat(gauge(1, "millrace.connections.closed,reason=GARBAGE")).isEqualTo(1);
    assertThat(status(1).getReplicas(0).getTerm()).isEqualTo(term);

    try (RawClient broker = connect(1)) {
      assertThat(broker.peerHello(cluster.clusterId(), 2, secret()).error().getCode()).isZero();
      broker.send(ApiKind.RAFT, 3, RaftHeader.getDefaultInstance(), vote);
      broker.read();
    }
    assertThat(gauge(1, "millrace.raft.messages")).isEqualTo(1);
    assertThat(status(1).getReplicas(0).getTerm())
        .as("the same vote, from a broker")
        .isGreaterThan(term);
  }

  @Test
  void rejectsABrokerWithTheWrongSecret() throws Exception {
    start(ClusterFixture.builder().brokers(3).directory(dir));
    client.admin().createTopic(TopicSpec.of("orders", 2, 3)).get();
    produce("orders", 50);
    cluster.stop(3);
    String right = Files.readString(cluster.secretFile());
    Files.writeString(cluster.secretFile(), ClusterSecret.random().print());
    cluster.start(3);

    await().until(() -> gauge(1, "millrace.connections.closed,reason=UNAUTHENTICATED") > 3);
    assertThat(BrokerInternals.knowsPeer(cluster.broker(1), 3)).isFalse();
    assertThat(BrokerInternals.knowsPeer(cluster.broker(2), 3)).isFalse();
    assertThat(BrokerInternals.knowsPeer(cluster.broker(3), 1)).isFalse();
    assertThat(BrokerInternals.knowsPeer(cluster.broker(3), 2)).isFalse();
    assertThat(BrokerInternals.metadataLeader(cluster.broker(3))).isZero();
    produce("orders", 50);

    cluster.stop(3);
    Files.writeString(cluster.secretFile(), right);
    cluster.start(3);
    awaitConnected(1, 3);
    awaitConnected(2, 3);
    produce("orders", 50);
    assertThat(cluster.fatalErrors()).isEmpty();
  }

  @Test
  @Tag("faults")
  void requiresTlsBetweenBrokers() throws Exception {
    CertificateAuthority own = new CertificateAuthority(dir.resolve("own"));
    Map<Integer, TlsFiles> files = new ConcurrentHashMap<>();
    files.put(1, own.issue("host-of-broker-1", "broker-1"));
    files.put(2, own.issue("host-of-broker-2", "broker-2"));
    files.put(3, own.issue("broker-3"));
    start(
        ClusterFixture.builder()
            .brokers(3)
            .perBrokerSetting(
                "peer.tls.certificate",
                id -> files.get(id) == null ? null : files.get(id).certificate())
            .perBrokerSetting(
                "peer.tls.key", id -> files.get(id) == null ? null : files.get(id).key())
            .perBrokerSetting(
                "peer.tls.trust", id -> files.get(id) == null ? null : files.get(id).trust()));
    client.admin().createTopic(TopicSpec.of("orders", 3, 3)).get();
    produce("orders", 3_000);

    // The secret alone is not enough.
    try (RawClient plain = connect(1)) {
      RawClient.Response rejected = plain.peerHello(cluster.clusterId(), 2, secret());
      assertThat(rejected.error().getCode()).isEqualTo(ErrorCode.UNAUTHENTICATED.number());
      assertThat(rejected.error().getText()).startsWith("Broker 2: TLS is required");
      assertThat(plain.isClosed()).isTrue();
    }

    int leader = cluster.leaderOf("orders", 0);
    cluster.kill(leader);
    produce("orders", 100);
    cluster.start(leader);
    for (int id : cluster.ids()) {
      if (id != leader) {
        awaitConnected(leader, id);
      }
    }
    produce("orders", 100);

    // A certificate from another CA is rejected.
    cluster.stop(3);
    files.put(
        3, new CertificateAuthority(dir.resolve("foreign")).issue("host-of-broker-3", "broker-3"));
    cluster.startAtNewAddress(3);
    await()
        .ignoreExceptions() // The new address takes a moment to propagate.
        .until(() -> gauge(1, "millrace.connections.closed,reason=TLS") > 3);
    assertThat(BrokerInternals.knowsPeer(cluster.broker(1), 3)).isFalse();
    assertThat(BrokerInternals.knowsPeer(cluster.broker(3), 1)).isFalse();
    produce("orders", 100);
  }
}
