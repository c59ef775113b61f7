package io.millrace.broker.net;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.auth.CertificateAuthority;
import io.millrace.broker.api.Routes;
import io.millrace.broker.api.TestRoutes;
import io.millrace.broker.common.TestExecutors;
import io.millrace.broker.config.TestConfigs;
import io.millrace.broker.config.TlsFiles;
import io.millrace.broker.credentials.ClusterSecret;
import io.millrace.broker.credentials.PeerCredentials;
import io.millrace.broker.credentials.PeerTls;
import io.millrace.broker.credentials.TestTls;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.log.TestSlices;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.HelloResponse;
import io.millrace.protocol.message.PeerHelloResponse;
import io.millrace.protocol.message.RaftHeader;
import io.millrace.protocol.message.RaftResponseHeader;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Random;
import java.util.UUID;
import java.util.concurrent.CopyOnWriteArrayList;
import javax.net.ssl.SSLContext;
import javax.net.ssl.SSLSocket;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Tests which connections a broker accepts when peer TLS is enabled. */
class PeerTlsTest {

  private static final LocalBroker SELF = new LocalBroker("shop", 1, new UUID(1, 2));
  private static final ClusterSecret SECRET = ClusterSecret.random();

  @TempDir static Path directory;
  private static CertificateAuthority certificates;
  private static CertificateAuthority foreign;
  private static TlsFiles own;

  @TempDir Path dir;
  private final NetworkMetrics metrics = new NetworkMetrics(new SimpleMeterRegistry());
  private final CountingAllocator allocator = new CountingAllocator();
  private final List<String> raftThreads = new CopyOnWriteArrayList<>();
  private NettyServer server;
  private InetSocketAddress address;

  @BeforeAll
  static void certificates() throws Exception {
    certificates = new CertificateAuthority(directory.resolve("own"));
    own = certificates.issue("host-of-broker-1", "broker-1");
    certificates.issue("broker-2");
    foreign = new CertificateAuthority(directory.resolve("foreign"));
    foreign.issue("broker-2");
  }

  @BeforeEach
  void start() throws Exception {
    PeerTls tls = PeerTls.load(own, 1);
    PeerCredentials credentials = new PeerCredentials(SECRET, tls);
    NetworkConfig config = NetworkConfig.from(TestConfigs.defaults());
    Path file = Files.write(dir.resolve("segment"), new byte[1 << 20]);
    TestSlices.OpenFile segment = new TestSlices.OpenFile(new LocalDisk(), file);
    Routes handlers =
        TestRoutes.handshake(SELF, config.maxFrameBytes(), credentials, hello -> {})
            .add(
                ApiKind.RAFT,
                (request, responder) -> {
                  raftThreads.add(Thread.currentThread().getName());
                  responder.respond(
                      RaftResponseHeader.getDefaultInstance(), request.payload().copy());
                })
            .add(
                ApiKind.FETCH,
                (request, responder) -> {
                  try {
                    var slice = segment.slice(0, 1 << 20);
                    responder.respond(
                        FetchResponse.getDefaultInstance(), List.of(slice), slice::release);
                  } catch (IOException failed) {
                    throw new java.io.UncheckedIOException(failed);
                  }
                });
    server =
        new NettyServer(
            config, handlers, metrics, TestExecutors.of(1), new NetworkFaults(), tls, allocator);
    address = server.start(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
  }

  @AfterEach
  void stop() {
    server.close();
    await().untilAsserted(() -> assertThat(allocator.used()).isZero());
  }

  private RawClient tlsClient(TlsFiles keys) throws Exception {
    SSLContext context = TestTls.context(certificates.certificate(), keys);
    SSLSocket socket =
        (SSLSocket)
            context.getSocketFactory().createSocket(address.getAddress(), address.getPort());
    socket.setSoTimeout(RawClient.READ_TIMEOUT_MILLIS);
    try {
      socket.startHandshake();
    } catch (IOException rejected) {
      socket.close();
      throw rejected;
    }
    return new RawClient(socket);
  }

  @Test
  void servesAnAuthenticatedPeerOnPeerThreads() throws Exception {
    byte[] payload = new byte[3 << 20];
    new Random(5).nextBytes(payload);
    try (RawClient broker = tlsClient(certificates.filesOf("broker-2"))) {
      PeerHelloResponse hello =
          broker.peerHello("shop", 2, SECRET).header(PeerHelloResponse.parser());
      assertThat(hello.getBrokerId()).isEqualTo(1);
      for (int i = 3; i < 8; i++) {
        broker.send(ApiKind.RAFT, i, RaftHeader.getDefaultInstance(), payload);
        RawClient.Response reply = broker.read();
        assertThat(reply.correlation()).isEqualTo(i);
        assertThat(reply.payload()).isEqualTo(payload);
      }
      // TLS cannot use sendfile, so the slice is copied.
      broker.send(ApiKind.FETCH, 9, FetchRequest.getDefaultInstance());
      assertThat(broker.read().payload()).isEqualTo(new byte[1 << 20]);
    }
    assertThat(raftThreads).hasSize(5).allMatch(name -> name.startsWith("net-peer-1"));
    assertThat(metrics.fileBytesOut.count()).isZero();
    assertThat(metrics.closed(CloseReason.TLS).count()).isZero();
  }

  @Test
  void requiresTheSecretOverTls() throws Exception {
    try (RawClient broker = tlsClient(certificates.filesOf("broker-2"))) {
      assertThat(broker.peerHello("shop", 2, ClusterSecret.random()).error().getText())
          .startsWith("Broker 2 has the wrong cluster secret");
      assertThat(broker.isClosed()).isTrue();
    }
    assertThat(metrics.closed(CloseReason.UNAUTHENTICATED).count()).isEqualTo(1);
  }

  @Test
  void theCertificateMustNameTheBroker() throws Exception {
    try (RawClient broker = tlsClient(certificates.filesOf("broker-2"))) {
      RawClient.Response rejected = broker.peerHello("shop", 3, SECRET);
      assertThat(rejected.error().getCode()).isEqualTo(ErrorCode.UNAUTHENTICATED.number());
      assertThat(rejected.error().getText())
          .isEqualTo(
              "Broker 3: the certificate names [broker-2], not broker-3; issue one with"
                  + " that name");
      assertThat(broker.isClosed()).isTrue();
    }
    assertThat(metrics.closed(CloseReason.UNAUTHENTICATED).count()).isEqualTo(1);
  }

  @Test
  void rejectsPlaintextBrokerButServesClient() throws Exception {
    try (RawClient broker = new RawClient(address);
        RawClient client = new RawClient(address)) {
      assertThat(broker.peerHello("shop", 2, SECRET).error().getText())
          .isEqualTo("Broker 2: TLS is required between brokers. Set peer.tls.* on every broker");
      assertThat(broker.isClosed()).isTrue();
      assertThat(client.hello().header(HelloResponse.parser()).getBrokerId()).isEqualTo(1);
      client.send(ApiKind.FETCH, 9, FetchRequest.getDefaultInstance());
      assertThat(client.read().payload()).hasSize(1 << 20);
    }
    assertThat(metrics.closed(CloseReason.UNAUTHENTICATED).count()).isEqualTo(1);
    assertThat(metrics.fileBytesOut.count()).isEqualTo(1 << 20);
  }

  @Test
  void rejectsMissingOrUntrustedCertificate() throws Exception {
    for (TlsFiles keys : Arrays.asList(null, foreign.filesOf("broker-2"))) {
      // In TLS 1.3, the rejection arrives after the client has finished its handshake.
      assertThatThrownBy(
              () -> {
                try (RawClient stranger = tlsClient(keys)) {
                  stranger.peerHello("shop", 2, SECRET);
                }
              })
          .isInstanceOf(IOException.class);
    }
    await().until(() -> metrics.closed(CloseReason.TLS).count() == 2);
    assertThat(metrics.errors.total()).isEqualTo(2);
    assertThat(raftThreads).isEmpty();
  }

  @Test
  void closesMalformedTlsWithBoundedMemory() throws Exception {
    byte[] garbage = new byte[1_000];
    new Random(6).nextBytes(garbage);
    garbage[0] = PeerTls.FIRST_BYTE;
    try (RawClient stranger = new RawClient(address)) {
      stranger.write(garbage);
      while (!stranger.isClosed()) {
        // Discard a possible TLS alert.
      }
    }
    await().until(() -> metrics.closed(CloseReason.TLS).count() == 1);
    assertThat(allocator.allocated()).isLessThan(64 << 10);
    try (RawClient stranger = new RawClient(address)) {
      stranger.write(new byte[] {1, 2, 3});
      assertThat(stranger.isClosed()).isTrue();
    }
    assertThat(metrics.closed(CloseReason.GARBAGE).count()).isEqualTo(1);
  }

  @Test
  void namesInvalidFiles() throws Exception {
    assertThatThrownBy(() -> PeerTls.load(own, 7))
        .isInstanceOf(IOException.class)
        .hasMessage(
            own.certificate()
                + ": the certificate names [broker-1], not broker-7; issue one with that name");
    Path text = Files.writeString(dir.resolve("text.pem"), "no certificate");
    assertThatThrownBy(() -> PeerTls.load(new TlsFiles(text, own.key(), own.trust()), 1))
        .isInstanceOf(IOException.class)
        .hasMessageStartingWith(text.toString());
    assertThatThrownBy(() -> PeerTls.load(new TlsFiles(own.certificate(), text, text), 1))
        .hasMessageStartingWith(text.toString());
    assertThatThrownBy(() -> PeerTls.load(new TlsFiles(own.certificate(), text, own.trust()), 1))
        .hasMessageStartingWith(text + " is not a private key for " + own.certificate());
  }
}
