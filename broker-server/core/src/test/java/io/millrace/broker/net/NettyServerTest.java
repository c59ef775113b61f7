package io.millrace.broker.net;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.awaitility.Awaitility.await;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.broker.api.Connection;
import io.millrace.broker.api.RequestContext;
import io.millrace.broker.api.RequestHandler;
import io.millrace.broker.api.Responder;
import io.millrace.broker.api.Routes;
import io.millrace.broker.api.TestRoutes;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.TestExecutors;
import io.millrace.broker.credentials.ClusterSecret;
import io.millrace.broker.credentials.PeerCredentials;
import io.millrace.broker.datadir.LocalBroker;
import io.millrace.broker.io.LocalDisk;
import io.millrace.broker.log.FetchSlice;
import io.millrace.broker.log.TestSlices;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.broker.peer.NetworkFaults.Flow;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.ClientIds;
import io.millrace.protocol.frame.FrameFormat;
import io.millrace.protocol.message.BrokerStatusRequest;
import io.millrace.protocol.message.FetchPartition;
import io.millrace.protocol.message.FetchRequest;
import io.millrace.protocol.message.FetchResponse;
import io.millrace.protocol.message.HelloRequest;
import io.millrace.protocol.message.HelloResponse;
import io.millrace.protocol.message.ListOffsetsRequest;
import io.millrace.protocol.message.ListOffsetsResponse;
import io.millrace.protocol.message.MetadataRequest;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.PeerHelloRequest;
import io.millrace.protocol.message.PeerHelloResponse;
import io.millrace.protocol.message.ProduceRequest;
import io.millrace.protocol.message.ProduceResponse;
import io.millrace.protocol.message.RaftHeader;
import io.millrace.protocol.message.RaftResponseHeader;
import io.netty.buffer.ByteBufAllocator;
import io.netty.buffer.Unpooled;
import io.netty.buffer.UnpooledByteBufAllocator;
import io.netty.channel.Channel;
import io.netty.channel.embedded.EmbeddedChannel;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.EnumMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class NettyServerTest {

  private static final InetSocketAddress ANY_PORT =
      new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
  private static final LocalBroker IDENTITY = new LocalBroker("shop", 1, new UUID(1, 2));
  private static final int FRAME_BYTES = 4 << 20;
  private static final int MAX_PENDING = 20;
  private static final int REQUEST_BYTES = 9 << 20;
  private static final ClusterSecret SECRET = ClusterSecret.random();

  private final Map<ApiKind, RequestHandler> handlers = new EnumMap<>(ApiKind.class);
  private final NetworkMetrics metrics = new NetworkMetrics(new SimpleMeterRegistry());
  private final PeerCredentials credentials = new PeerCredentials(SECRET, null);
  private final NetworkFaults faults = new NetworkFaults();
  private final UnpooledByteBufAllocator allocator = new UnpooledByteBufAllocator(true, false);
  private final CompletableFuture<String> fatalError = new CompletableFuture<>();
  private NettyServer server;
  private InetSocketAddress address;

  @TempDir Path dir;

  @AfterEach
  void stop() {
    if (server != null) {
      server.close();
      // No buffer may leak.
      await()
          .untilAsserted(
              () -> {
                assertThat(allocator.metric().usedDirectMemory()).isZero();
                assertThat(allocator.metric().usedHeapMemory()).isZero();
              });
    }
  }

  private static NetworkConfig config(
      int maxConnections, long inBytes, long outBytes, int outPerConnection, int requests) {
    return new NetworkConfig(
        2,
        2,
        FRAME_BYTES,
        FRAME_BYTES,
        maxConnections,
        inBytes,
        outBytes,
        outPerConnection,
        requests,
        600_000,
        600_000,
        MAX_PENDING,
        REQUEST_BYTES);
  }

  private static NetworkConfig config() {
    return config(100, 64 << 20, 64 << 20, 4 << 20, 256);
  }

  private void handle(ApiKind kind, RequestHandler handler) {
    handlers.put(kind, handler);
  }

  private void start(NetworkConfig config) throws IOException {
    Routes routes =
        TestRoutes.handshake(
            IDENTITY,
            config.maxFrameBytes(),
            credentials,
            hello -> {
              if (hello.getBrokerId() == 9) {
                throw new RejectedException(
                    ErrorCode.INCARNATION_MISMATCH, "broker 9 has another incarnation");
              }
            });
    handlers.forEach(routes::add);
    server =
        new NettyServer(
            config,
            routes,
            metrics,
            new BrokerExecutors(1, new FatalErrorHandler(fatalError::complete)),
            faults,
            null,
            allocator);
    address = server.start(ANY_PORT);
  }

  private RawClient connect() throws IOException {
    RawClient client = new RawClient(address);
    client.hello();
    return client;
  }

  private static void respondEmpty(RequestContext request, Responder responder) {
    responder.respond(MetadataResponse.getDefaultInstance());
  }

  private static void respondWith(Responder responder, FetchSlice... slices) {
    responder.respond(
        FetchResponse.getDefaultInstance(),
        List.of(slices),
        () -> List.of(slices).forEach(FetchSlice::release));
  }

  private long budget(String name) {
    return (long)
        metrics.registry.get("millrace.budget.used.bytes").tag("budget", name).gauge().value();
  }

  @Test
  void pipeliningClientLetsOtherWorkOfItsEventLoopRun() throws IOException {
    int requests = 100;
    AtomicInteger served = new AtomicInteger();
    CompletableFuture<Integer> servedBeforeOtherWork = new CompletableFuture<>();
    handle(
        ApiKind.METADATA,
        (request, responder) -> {
          if (served.incrementAndGet() == 1) {
            Runnable otherWork = () -> servedBeforeOtherWork.complete(served.get());
            request.connection().eventLoop().execute(otherWork);
          }
          respondEmpty(request, responder);
        });
    start(config());
    var frames = new ByteArrayOutputStream();
    for (int i = 0; i < requests; i++) {
      frames.write(
          RawClient.frame(ApiKind.METADATA, i, MetadataRequest.getDefaultInstance(), new byte[0]));
    }

    try (RawClient client = connect()) {
      client.write(frames.toByteArray());
      for (int i = 0; i < requests; i++) {
        assertThat(client.read().correlation()).isEqualTo(i);
      }
    }

    assertThat(servedBeforeOtherWork.join()).isLessThanOrEqualTo(NettyConnection.REQUESTS_PER_TURN);
  }

  @Test
  void helloIdentifiesTheBroker() throws IOException {
    start(config());
    try (RawClient client = new RawClient(address)) {
      HelloResponse hello = client.hello().header(HelloResponse.parser());
      assertThat(hello.getClusterId()).isEqualTo("shop");
      assertThat(hello.getBrokerId()).isEqualTo(1);
      assertThat(hello.getMinVersion()).isEqualTo(1);
      assertThat(hello.getMaxVersion()).isEqualTo(1);
      assertThat(hello.getMaxFrameBytes()).isEqualTo(FRAME_BYTES);
      assertThat(hello.getBrokerVersion()).isEqualTo("test");
      assertThat(hello.getContext().hasError()).isFalse();
    }
  }

  @Test
  void helloRejectsUnsupportedVersionAndAllowsRetry() throws IOException {
    start(config());
    try (RawClient client = new RawClient(address)) {
      client.send(
          ApiKind.HELLO, 7, HelloRequest.newBuilder().setMinVersion(2).setMaxVersion(3).build());
      RawClient.Response reply = client.read();
      assertThat(reply.correlation()).isEqualTo(7);
      assertThat(reply.error().getCode()).isEqualTo(ErrorCode.UNSUPPORTED_VERSION.number());
      assertThat(reply.error().getText())
          .isEqualTo("Protocol versions 2..3 are not supported. Use version 1");
      assertThat(client.hello().error().getCode()).isZero();
    }
  }

  @Test
  void helloRejectsAClientOfACopy() throws IOException {
    start(config());
    try (RawClient client = new RawClient(address)) {
      var hello = HelloRequest.newBuilder().setMinVersion(1).setMaxVersion(1).setClusterId("shop");
      client.send(ApiKind.HELLO, 1, hello.setClusterInstance("copy").build());
      assertThat(client.read().error().getText()).contains("belongs to original");
      assertThat(client.isClosed()).isTrue();
    }
  }

  @Test
  void helloRejectsWrongCluster() throws IOException {
    start(config());
    try (RawClient client = new RawClient(address)) {
      client.send(
          ApiKind.HELLO,
          1,
          HelloRequest.newBuilder().setMinVersion(1).setMaxVersion(1).setClusterId("bank").build());
      RawClient.Response reply = client.read();
      assertThat(reply.error().getCode()).isEqualTo(ErrorCode.CLUSTER_MISMATCH.number());
      assertThat(reply.error().getText())
          .isEqualTo(
              "Expected cluster bank, but the broker belongs to shop. Check the bootstrap"
                  + " addresses");
      assertThat(client.isClosed()).isTrue();
    }
    assertThat(metrics.closed(CloseReason.REJECTED).count()).isEqualTo(1);
  }

  @Test
  void rejectsRequestBeforeHello() throws IOException {
    AtomicInteger calls = new AtomicInteger();
    handle(ApiKind.METADATA, (request, responder) -> calls.incrementAndGet());
    start(config());
    try (RawClient client = new RawClient(address)) {
      client.send(ApiKind.METADATA, 3, MetadataRequest.getDefaultInstance());
      RawClient.Response reply = client.read();
      assertThat(reply.error().getCode()).isEqualTo(ErrorCode.UNAUTHENTICATED.number());
      assertThat(reply.error().getText()).isEqualTo("METADATA is not allowed before HELLO");
      assertThat(client.isClosed()).isTrue();
    }
    assertThat(calls).hasValue(0);
    assertThat(metrics.closed(CloseReason.UNAUTHENTICATED).count()).isEqualTo(1);
  }

  @Test
  void randomBytesCloseOnlyTheirConnection() throws IOException {
    handle(ApiKind.METADATA, NettyServerTest::respondEmpty);
    start(config());
    Random random = new Random(42);
    int garbage = 20;
    for (int i = 0; i < garbage; i++) {
      try (RawClient client = new RawClient(address)) {
        byte[] bytes = new byte[1 + random.nextInt(2_000)];
        random.nextBytes(bytes);
        bytes[0] = (byte) (i + 1);
        client.write(bytes);
        assertThat(client.isClosed()).isTrue();
      }
    }
    assertThat(metrics.closed(CloseReason.GARBAGE).count()).isEqualTo(garbage);
    try (RawClient client = connect()) {
      client.send(ApiKind.METADATA, 2, MetadataRequest.getDefaultInstance());
      assertThat(client.read().error().getCode()).isZero();
    }
  }

  @Test
  void closesTlsAndHttpConnections() throws IOException {
    start(config());
    try (RawClient tls = new RawClient(address);
        RawClient http = new RawClient(address)) {
      tls.write(new byte[] {0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00, 0x01, (byte) 0xfc, 0x03});
      http.write("GET / HTTP/1.1\r\nHost: x\r\n\r\n".getBytes());
      assertThat(tls.readToEnd()).contains("does not use TLS");
      assertThat(http.isClosed()).isTrue();
    }
    assertThat(metrics.closed(CloseReason.GARBAGE).count()).isEqualTo(2);
  }

  @Test
  void closesOnUnknownFrameVersion() throws IOException {
    start(config());
    try (RawClient client = new RawClient(address)) {
      byte[] frame =
          RawClient.frame(ApiKind.HELLO, 1, HelloRequest.getDefaultInstance(), new byte[0]);
      frame[FrameFormat.VERSION_OFFSET] = 9;
      client.write(frame);
      assertThat(client.isClosed()).isTrue();
    }
    assertThat(metrics.closed(CloseReason.UNSUPPORTED_VERSION).count()).isEqualTo(1);
  }

  @Test
  void reportsOversizedFrameBeforeClosing() throws IOException {
    start(config());
    try (RawClient client = new RawClient(address)) {
      client.write(prefix(ApiKind.PRODUCE.code(), 77, NetworkConfig.HANDSHAKE_FRAME_BYTES + 1));
      RawClient.Response reply = client.read();
      assertThat(reply.kindCode()).isEqualTo(ApiKind.PRODUCE.code());
      assertThat(reply.correlation()).isEqualTo(77);
      assertThat(reply.error().getCode()).isEqualTo(ErrorCode.FRAME_TOO_LARGE.number());
      assertThat(reply.error().getText())
          .isEqualTo("Frame of 4097 bytes exceeds the limit of 4096 on this connection");
      assertThat(client.isClosed()).isTrue();
    }
    try (RawClient client = connect()) {
      client.write(prefix(ApiKind.PRODUCE.code(), 78, FRAME_BYTES + 1));
      // The remaining input must not cause a reset that discards the response.
      client.write(new byte[300_000]);
      assertThat(client.read().error().getText())
          .isEqualTo("Frame of 4194305 bytes exceeds the limit of 4194304 on this connection");
      assertThat(client.isClosed()).isTrue();
    }
    assertThat(metrics.closed(CloseReason.FRAME_TOO_LARGE).count()).isEqualTo(2);
  }

  private static byte[] prefix(int kind, int correlation, int length) {
    return ByteBuffer.allocate(FrameFormat.PREFIX_BYTES)
        .putShort((short) FrameFormat.MAGIC)
        .put((byte) FrameFormat.VERSION)
        .put((byte) 0)
        .putShort((short) kind)
        .putInt(correlation)
        .putInt(length)
        .array();
  }

  @Test
  void unknownKindKeepsConnectionOpen() throws IOException {
    handle(ApiKind.METADATA, NettyServerTest::respondEmpty);
    start(config());
    try (RawClient client = connect()) {
      byte[] frame =
          RawClient.frame(ApiKind.METADATA, 5, MetadataRequest.getDefaultInstance(), new byte[10]);
      frame[FrameFormat.KIND_OFFSET + 1] = 55;
      client.write(frame);
      RawClient.Response reply = client.read();
      assertThat(reply.kindCode()).isEqualTo(55);
      assertThat(reply.correlation()).isEqualTo(5);
      assertThat(reply.error().getCode()).isEqualTo(ErrorCode.UNKNOWN_API.number());
      assertThat(reply.error().getText())
          .isEqualTo("Request kind 55 is not supported by this broker");
      client.send(ApiKind.METADATA, 6, MetadataRequest.getDefaultInstance());
      assertThat(client.read().correlation()).isEqualTo(6);
    }
    assertThat(metrics.unknownApi.count()).isEqualTo(1);
  }

  @Test
  void kindWithoutHandlerIsUnknown() throws IOException {
    start(config());
    try (RawClient client = connect()) {
      client.send(ApiKind.BROKER_STATUS, 5, BrokerStatusRequest.getDefaultInstance());
      assertThat(client.read().error().getCode()).isEqualTo(ErrorCode.UNKNOWN_API.number());
    }
  }

  @Test
  void unparsableHeaderKeepsConnectionOpen() throws IOException {
    handle(
        ApiKind.METADATA,
        (request, responder) -> {
          request.header(MetadataRequest.parser());
          respondEmpty(request, responder);
        });
    start(config());
    try (RawClient client = connect()) {
      ByteBuffer frame = ByteBuffer.allocate(FrameFormat.PREFIX_BYTES + 4);
      frame.put(prefix(ApiKind.METADATA.code(), 8, 4)).put(new byte[] {3, -1, -1, -1});
      client.write(frame.array());
      RawClient.Response reply = client.read();
      assertThat(reply.correlation()).isEqualTo(8);
      assertThat(reply.error().getCode()).isEqualTo(ErrorCode.MALFORMED_REQUEST.number());
      assertThat(reply.error().getText()).startsWith("Header of METADATA request (3 bytes)");
      client.send(ApiKind.METADATA, 9, MetadataRequest.getDefaultInstance());
      assertThat(client.read().correlation()).isEqualTo(9);
    }
  }

  @Test
  void rejectsResponseFrame() throws IOException {
    start(config());
    try (RawClient client = connect()) {
      byte[] frame =
          RawClient.frame(ApiKind.METADATA, 5, MetadataRequest.getDefaultInstance(), new byte[0]);
      frame[FrameFormat.FLAGS_OFFSET] = FrameFormat.FLAG_RESPONSE;
      client.write(frame);
      assertThat(client.read().error().getCode()).isEqualTo(ErrorCode.MALFORMED_REQUEST.number());
      assertThat(client.isClosed()).isTrue();
    }
    assertThat(metrics.closed(CloseReason.MALFORMED_FRAME).count()).isEqualTo(1);
  }

  @Test
  void rejectsInterBrokerRequestFromClient() throws IOException {
    AtomicInteger calls = new AtomicInteger();
    handle(ApiKind.RAFT, (request, responder) -> calls.incrementAndGet());
    start(config());
    try (RawClient fresh = new RawClient(address);
        RawClient client = connect()) {
      for (RawClient attacker : List.of(fresh, client)) {
        attacker.send(ApiKind.RAFT, 4, RaftHeader.getDefaultInstance(), (byte) 1);
        RawClient.Response reply = attacker.read();
        assertThat(reply.error().getCode()).isEqualTo(ErrorCode.UNAUTHENTICATED.number());
        assertThat(reply.error().getText())
            .contains(
                "RAFT is an inter-broker request, but 127.0.0.1:",
                "has not authenticated as a broker");
        assertThat(attacker.isClosed()).isTrue();
      }
    }
    assertThat(calls).hasValue(0);
    assertThat(metrics.closed(CloseReason.UNAUTHENTICATED).count()).isEqualTo(2);
  }

  @Test
  void handlerExceptionBecomesServerError() throws IOException {
    handle(
        ApiKind.METADATA,
        (request, responder) -> {
          throw new IllegalStateException("a bug");
        });
    start(config());
    try (RawClient client = connect()) {
      for (int i = 10; i < 15; i++) {
        client.send(ApiKind.METADATA, i, MetadataRequest.getDefaultInstance());
        RawClient.Response reply = client.read();
        assertThat(reply.correlation()).isEqualTo(i);
        assertThat(reply.error().getCode()).isEqualTo(ErrorCode.SERVER_ERROR.number());
        assertThat(reply.error().getText())
            .isEqualTo("METADATA failed: java.lang.IllegalStateException: a bug");
      }
    }
    assertThat(metrics.errors.total()).isEqualTo(5);
  }

  @Test
  void secondResponseThrowsAndReleasesItsPayload() throws IOException {
    AtomicInteger references = new AtomicInteger(-1);
    handle(
        ApiKind.METADATA,
        (request, responder) -> {
          respondEmpty(request, responder);
          var payload = Unpooled.buffer(10).writeLong(1);
          try {
            responder.respond(MetadataResponse.getDefaultInstance(), payload);
          } finally {
            references.set(payload.refCnt());
          }
        });
    start(config());
    try (RawClient client = connect()) {
      client.send(ApiKind.METADATA, 2, MetadataRequest.getDefaultInstance());
      assertThat(client.read().error().getCode()).isZero();
      client.send(ApiKind.METADATA, 3, MetadataRequest.getDefaultInstance());
      assertThat(client.read().correlation()).isEqualTo(3);
    }
    assertThat(references).hasValue(0);
    assertThat(metrics.errors.total()).isEqualTo(2);
  }

  @Test
  void dispatchesInOrderAndAllowsReorderedResponses() throws IOException {
    List<Integer> seen = new CopyOnWriteArrayList<>();
    List<Runnable> parked = Collections.synchronizedList(new ArrayList<>());
    int count = 200;
    handle(
        ApiKind.PRODUCE,
        (request, responder) -> {
          seen.add(request.frame().correlation());
          parked.add(() -> responder.respond(ProduceResponse.getDefaultInstance()));
          if (parked.size() == count) {
            Collections.reverse(parked);
            new Thread(() -> parked.forEach(Runnable::run)).start();
          }
        });
    start(config());
    try (RawClient client = connect()) {
      List<Integer> sent = new ArrayList<>();
      for (int i = 0; i < count; i++) {
        client.send(ApiKind.PRODUCE, 1_000 + i, ProduceRequest.getDefaultInstance());
        sent.add(1_000 + i);
      }
      List<Integer> responded = new ArrayList<>();
      for (int i = 0; i < count; i++) {
        responded.add(client.read().correlation());
      }
      assertThat(seen).isEqualTo(sent);
      Collections.reverse(sent);
      assertThat(responded).isEqualTo(sent);
    }
    await().until(() -> server.inFlightRequests() == 0);
  }

  @Test
  void pausesReadsAtInFlightLimit() throws IOException {
    List<Responder> parked = new CopyOnWriteArrayList<>();
    handle(ApiKind.PRODUCE, (request, responder) -> parked.add(responder));
    start(config(10, 64 << 20, 64 << 20, 4 << 20, 16));
    try (RawClient client = connect();
        RawClient other = connect()) {
      for (int i = 0; i < 100; i++) {
        client.send(ApiKind.PRODUCE, i, ProduceRequest.getDefaultInstance());
      }
      await().until(() -> parked.size() == 16);
      other.send(ApiKind.PRODUCE, 5, ProduceRequest.getDefaultInstance());
      await().until(() -> parked.size() == 17);
      assertThat(server.inFlightRequests()).isEqualTo(17);
      Set<Integer> responded = new HashSet<>();
      int next = 0;
      while (responded.size() < 100) {
        int from = next;
        await().until(() -> parked.size() > from);
        for (; next < parked.size(); next++) {
          parked.get(next).respond(ProduceResponse.getDefaultInstance());
        }
        while (responded.size() < next - 1) {
          responded.add(client.read().correlation());
        }
      }
      assertThat(responded).hasSize(100);
      assertThat(other.read().correlation()).isEqualTo(5);
    }
  }

  @Test
  void concurrentResponsesAreNotInterleaved() throws Exception {
    int count = 500;
    handle(
        ApiKind.METADATA,
        (request, responder) -> {
          int correlation = request.frame().correlation();
          Thread thread =
              new Thread(
                  () ->
                      responder.respond(
                          MetadataResponse.getDefaultInstance(),
                          Unpooled.wrappedBuffer(new byte[correlation])));
          thread.start();
        });
    start(config());
    try (RawClient client = connect()) {
      for (int i = 1; i <= count; i++) {
        client.send(ApiKind.METADATA, i, MetadataRequest.getDefaultInstance());
      }
      Set<Integer> responded = new HashSet<>();
      for (int i = 1; i <= count; i++) {
        RawClient.Response reply = client.read();
        assertThat(reply.payload()).hasSize(reply.correlation());
        responded.add(reply.correlation());
      }
      assertThat(responded).hasSize(count);
    }
  }

  @Test
  void pausesClientThatDoesNotRead() throws IOException {
    AtomicInteger calls = new AtomicInteger();
    int responseBytes = 256 << 10;
    int requests = 400;
    handle(
        ApiKind.FETCH,
        (request, responder) -> {
          calls.incrementAndGet();
          responder.respond(
              FetchResponse.getDefaultInstance(), Unpooled.directBuffer().writeZero(responseBytes));
        });
    handle(ApiKind.METADATA, NettyServerTest::respondEmpty);
    start(config(10, 64 << 20, 64 << 20, 1 << 20, 1_000));
    try (RawClient slow = new RawClient(address, 16 << 10);
        RawClient other = connect()) {
      slow.hello();
      for (int i = 0; i < requests; i++) {
        slow.send(ApiKind.FETCH, i, FetchRequest.getDefaultInstance());
      }
      await().until(() -> metrics.pauses.count() > 0);

      // Flow control also holds back frames that arrived in the same read. The connection resumes
      // a few times before the socket buffers are full.
      await()
          .until(
              () -> {
                int served = calls.get();
                other.send(ApiKind.METADATA, 1, MetadataRequest.getDefaultInstance());
                assertThat(other.read().correlation()).isEqualTo(1);
                return calls.get() == served;
              });
      assertThat(calls.get()).isLessThan(40);
      assertThat(budget("network_out")).isLessThan((1 << 20) + 16L * responseBytes);
      for (int i = 0; i < requests; i++) {
        RawClient.Response reply = slow.read();
        assertThat(reply.correlation()).isEqualTo(i);
        assertThat(reply.payload()).hasSize(responseBytes);
      }
    }
    assertThat(calls).hasValue(requests);
    await().until(() -> budget("network_out") == 0);
  }

  /** Small responses take far more heap than their size suggests, so their count is limited too. */
  @Test
  void unsentResponsesCountAsInFlight() throws IOException {
    AtomicInteger calls = new AtomicInteger();
    handle(
        ApiKind.FETCH,
        (request, responder) -> {
          int bytes = calls.incrementAndGet() <= 64 ? 256 << 10 : 1;
          responder.respond(
              FetchResponse.getDefaultInstance(), Unpooled.directBuffer().writeZero(bytes));
        });
    start(config(10, 64 << 20, 64 << 20, 64 << 20, 100));
    try (RawClient slow = new RawClient(address, 16 << 10)) {
      slow.hello();
      for (int i = 0; i < 500; i++) {
        slow.send(ApiKind.FETCH, i, FetchRequest.getDefaultInstance());
      }
      await().during(Duration.ofMillis(200)).until(() -> calls.get() >= 100 && calls.get() <= 164);
      for (int i = 0; i < 500; i++) {
        assertThat(slow.read().correlation()).isEqualTo(i);
      }
    }
  }

  @Test
  void throttlePausesOnlyAClientAtItsInFlightLimit() throws IOException {
    handle(
        ApiKind.FETCH,
        (request, responder) -> {
          request.connection().throttle(request.frame().correlation());
          respondEmpty(request, responder);
        });
    start(config(10, 64 << 20, 64 << 20, 4 << 20, 2));
    try (RawClient client = connect()) {
      for (int i = 0; i < 2; i++) {
        client.send(ApiKind.FETCH, 3_600_000, FetchRequest.getDefaultInstance());
        client.read();
      }

      byte[] frame =
          RawClient.frame(ApiKind.FETCH, 150, FetchRequest.getDefaultInstance(), new byte[0]);
      long start = System.nanoTime();
      client.write(ByteBuffer.allocate(3 * frame.length).put(frame).put(frame).put(frame).array());
      for (int i = 0; i < 3; i++) {
        client.read();
      }
      assertThat(Duration.ofNanos(System.nanoTime() - start))
          .isGreaterThanOrEqualTo(Duration.ofMillis(300));
    }
  }

  @Test
  void largeFrameWaitsForMemory() throws IOException {
    List<Integer> seen = new CopyOnWriteArrayList<>();
    handle(
        ApiKind.PRODUCE,
        (request, responder) -> {
          seen.add(request.frame().correlation());
          responder.respond(ProduceResponse.getDefaultInstance());
        });
    handle(ApiKind.METADATA, NettyServerTest::respondEmpty);
    start(config(10, FRAME_BYTES, 64 << 20, 4 << 20, 100));
    byte[] large =
        RawClient.frame(ApiKind.PRODUCE, 1, ProduceRequest.getDefaultInstance(), new byte[3 << 20]);
    byte[] second =
        RawClient.frame(ApiKind.PRODUCE, 2, ProduceRequest.getDefaultInstance(), new byte[3 << 20]);
    try (RawClient first = connect();
        RawClient waiting = connect();
        RawClient small = connect()) {
      first.write(java.util.Arrays.copyOf(large, large.length / 2));
      await().until(() -> budget("network_in") == large.length);
      Thread writer =
          new Thread(
              () -> {
                try {
                  waiting.write(second);
                } catch (IOException failed) {
                  throw new java.io.UncheckedIOException(failed);
                }
              });
      writer.start();
      await().until(() -> metrics.pauses.count() == 1);
      small.send(ApiKind.METADATA, 3, MetadataRequest.getDefaultInstance());
      assertThat(small.read().correlation()).isEqualTo(3);
      assertThat(seen).isEmpty();
      first.write(java.util.Arrays.copyOfRange(large, large.length / 2, large.length));
      assertThat(first.read().correlation()).isEqualTo(1);
      assertThat(waiting.read().correlation()).isEqualTo(2);
      assertThat(seen).containsExactly(1, 2);
    }
    await().until(() -> budget("network_in") == 0);
  }

  @Test
  void stalledPeerConnectionDoesNotDelayLargeFramesOnOthers() throws IOException {
    handle(
        ApiKind.RAFT,
        (request, responder) -> responder.respond(RaftResponseHeader.getDefaultInstance()));
    start(config(10, FRAME_BYTES, 64 << 20, 4 << 20, 100));
    // Two such frames fit into the budget, but not into one user's half of it.
    byte[] frame =
        RawClient.frame(
            ApiKind.RAFT, 1, RaftHeader.getDefaultInstance(), new byte[FRAME_BYTES / 3]);
    try (RawClient stalled = new RawClient(address);
        RawClient sameBroker = new RawClient(address);
        RawClient other = new RawClient(address)) {
      stalled.peerHello("shop", 2, SECRET);
      sameBroker.peerHello("shop", 2, SECRET);
      other.peerHello("shop", 3, SECRET);
      stalled.write(java.util.Arrays.copyOf(frame, 200_000));
      await().until(() -> budget("network_in_peer") == frame.length);

      for (RawClient broker : List.of(other, sameBroker)) {
        broker.write(frame);
        assertThat(broker.read().correlation()).isEqualTo(1);
      }
    }
  }

  @Test
  void closedConnectionReleasesReservation() throws IOException {
    handle(
        ApiKind.PRODUCE,
        (request, responder) -> responder.respond(ProduceResponse.getDefaultInstance()));
    start(config(10, FRAME_BYTES, 64 << 20, 4 << 20, 100));
    byte[] large =
        RawClient.frame(ApiKind.PRODUCE, 1, ProduceRequest.getDefaultInstance(), new byte[3 << 20]);
    try (RawClient dying = connect()) {
      dying.write(java.util.Arrays.copyOf(large, 200_000));
      await().until(() -> budget("network_in") == large.length);
    }
    await().until(() -> budget("network_in") == 0);
    try (RawClient next = connect()) {
      next.write(large);
      assertThat(next.read().correlation()).isEqualTo(1);
    }
  }

  @Test
  void connectionLimitRejectsClientsButAdmitsBrokers() throws IOException {
    start(config(2, 64 << 20, 64 << 20, 4 << 20, 100));
    try (RawClient first = connect();
        RawClient second = connect();
        RawClient third = new RawClient(address);
        RawClient broker = new RawClient(address)) {
      assertThat(broker.peerHello("shop", 2, SECRET).error().getCode()).isZero();
      RawClient.Response reply = third.hello();
      assertThat(reply.error().getCode()).isEqualTo(ErrorCode.REJECTED.number());
      assertThat(reply.error().getText()).contains("max.connections");
      assertThat(third.isClosed()).isTrue();
    }
    assertThat(metrics.closed(CloseReason.TOO_MANY_CONNECTIONS).count()).isEqualTo(1);
    await().until(() -> server.connectionCount() == 0);
    connect().close();
  }

  @Test
  void statusClientIsAdmittedEvenIfOthersHaveFilledTheLimitAndTheReserve() throws IOException {
    start(config(1, 64 << 20, 64 << 20, 4 << 20, 100));
    var hello = HelloRequest.newBuilder().setMinVersion(1).setMaxVersion(1);
    hello.getContextBuilder().setClientId(ClientIds.STATUS);
    int places = 1 + 2 * ConnectionAdmission.RESERVED_CONNECTIONS;
    List<RawClient> clients = new ArrayList<>(List.of(connect()));
    try {
      while (clients.size() < places + 10) {
        RawClient status = new RawClient(address);
        clients.add(status);
        status.send(ApiKind.HELLO, 1, hello.build());
        assertThat(status.read().error().getCode()).isZero();
      }
      await().until(() -> server.connectionCount() == places);
      assertThat(server.reachedLimits()).hasSize(1);
    } finally {
      for (RawClient each : clients) {
        each.close();
      }
    }
  }

  @Test
  void userWhoMayNotConnectAgainIsAmongTheReachedLimits() throws IOException {
    handle(
        ApiKind.AUTHENTICATE,
        (request, responder) -> {
          request.connection().acceptUser(new Account("user app", false));
          respondEmpty(request, responder);
        });
    start(config(4, 64 << 20, 64 << 20, 4 << 20, 100));
    try (RawClient first = new RawClient(address);
        RawClient second = new RawClient(address)) {
      for (RawClient client : List.of(first, second)) {
        assertThat(server.reachedLimits()).isEmpty();
        client.send(ApiKind.AUTHENTICATE, 1, HelloRequest.getDefaultInstance());
        client.read();
      }
      assertThat(server.reachedLimits().map(limit -> limit.getOwner())).containsExactly("user app");
    }
  }

  @Test
  void rejectedClientsDoNotEvictABrokerFromItsHandshake() throws IOException {
    start(config(1, 64 << 20, 64 << 20, 4 << 20, 100));
    List<RawClient> clients = new ArrayList<>(List.of(connect()));
    try (RawClient broker = new RawClient(address)) {
      while (clients.size() < 2 * MAX_PENDING) {
        clients.add(connect());
      }
      assertThat(broker.peerHello("shop", 2, SECRET).error().getCode()).isZero();
    } finally {
      for (RawClient each : clients) {
        each.close();
      }
    }
  }

  @Test
  void portPausesUntilItsNewSocketsHaveReachedTheirEventLoop() throws Exception {
    var port = new EmbeddedChannel(new AcceptGate());
    for (int i = 0; i < AcceptGate.MAX_WAITING; i++) {
      port.writeInbound(new EmbeddedChannel(/* register= */ false, /* hasDisconnect= */ false));
    }
    assertThat(port.config().isAutoRead()).isFalse();

    for (Object socket : port.inboundMessages()) {
      ((EmbeddedChannel) socket).register();
    }
    assertThat(port.config().isAutoRead()).isTrue();
  }

  @Test
  void silentConnectionsKeepOutNeitherBrokersNorClients() throws IOException {
    start(config(2, 64 << 20, 64 << 20, 4 << 20, 100));
    List<RawClient> silent = new ArrayList<>();
    try {
      while (silent.size() < 100) {
        silent.add(new RawClient(address));
      }
      await().until(() -> metrics.accepted.count() == silent.size());
      try (RawClient broker = new RawClient(address);
          RawClient client = new RawClient(address)) {
        assertThat(broker.peerHello("shop", 2, SECRET).error().getCode()).isZero();
        assertThat(client.hello().error().getCode()).isZero();
        await().until(() -> server.connectionCount() <= MAX_PENDING + 2);
      }
    } finally {
      for (RawClient each : silent) {
        each.close();
      }
    }
  }

  @Test
  void waitingRequestsShareABudgetThatOneClientCannotFill() throws IOException {
    List<Responder> waiting = new CopyOnWriteArrayList<>();
    handle(ApiKind.FETCH, (request, responder) -> waiting.add(responder));
    handle(ApiKind.METADATA, NettyServerTest::respondEmpty);
    start(config());
    try (RawClient greedy = connect();
        RawClient other = connect()) {
      // Each has 8 KiB on the wire and takes 1 MiB of heap. The fifth would pass half the budget.
      for (int i = 1; i <= 5; i++) {
        greedy.send(ApiKind.FETCH, i, fetchOf(4096));
      }
      RawClient.Response throttled = greedy.read();
      assertThat(throttled.correlation()).isEqualTo(5);
      assertThat(throttled.error().getCode()).isEqualTo(ErrorCode.THROTTLED.number());
      assertThat(throttled.error().getText()).contains("network.request.bytes");

      other.send(ApiKind.METADATA, 1, MetadataRequest.getDefaultInstance());
      assertThat(other.read().error().getCode()).isZero();
      other.send(ApiKind.FETCH, 2, fetchOf(100_000)); // No retry could succeed.
      assertThat(other.read().error().getCode()).isEqualTo(ErrorCode.MALFORMED_REQUEST.number());
    }
    // Closing a connection frees nothing while the handlers still hold its requests.
    await().until(() -> server.connectionCount() == 0);
    assertThat(budget("network_request")).isGreaterThan(4 << 20);
    waiting.forEach(Responder::noResponse);
    assertThat(budget("network_request")).isZero();
  }

  @Test
  void closedConnectionCountsUntilItsOrderedRequestIsDone() throws IOException {
    start(config(1, 64 << 20, 64 << 20, 4 << 20, 100));
    var sender = new CompletableFuture<Connection>();
    var response = new CompletableFuture<OrderedProtocol.Response>();
    OrderedProtocol longPoll =
        (connection, request) -> {
          sender.complete(connection);
          return new OrderedProtocol.Exchange(response, false);
        };
    try (RawClient client = new RawClient(server.listen(ANY_PORT, false, longPoll, 1 << 20))) {
      client.write(new byte[] {0, 0, 0, 1, 7});
      sender.join().disconnect();
      await().until(() -> server.connectionCount() == 0);
    }
    try (RawClient next = new RawClient(address)) {
      assertThat(next.hello().error().getText()).contains("max.connections");
    }
    response.complete(OrderedProtocol.Response.NONE);
    try (RawClient next = new RawClient(address)) {
      assertThat(next.hello().error().getCode()).isZero();
    }
  }

  private static FetchRequest fetchOf(int partitions) {
    return FetchRequest.newBuilder()
        .addAllPartitions(Collections.nCopies(partitions, FetchPartition.getDefaultInstance()))
        .build();
  }

  @Test
  void administratorGetsALargeResponseWhileOthersFillTheOutputBudget() throws IOException {
    handle(
        ApiKind.AUTHENTICATE,
        (request, responder) -> {
          request.connection().acceptUser(new Account("user admin", true));
          respondEmpty(request, responder);
        });
    handle(
        ApiKind.METADATA,
        (request, responder) ->
            responder.respond(
                MetadataResponse.getDefaultInstance(), Unpooled.buffer().writeZero(1 << 20)));
    start(config());
    metrics.bufferedBytesOut.addAndGet(1L << 30);
    try (RawClient user = connect();
        RawClient admin = new RawClient(address)) {
      user.send(ApiKind.METADATA, 1, MetadataRequest.getDefaultInstance());
      assertThat(user.isClosed()).isTrue();
      admin.send(ApiKind.AUTHENTICATE, 1, HelloRequest.getDefaultInstance());
      admin.read();
      admin.send(ApiKind.METADATA, 2, MetadataRequest.getDefaultInstance());
      assertThat(admin.read().payload()).hasSize(1 << 20);
    }
  }

  @Test
  void largeResponseReportsProgressBeforeItsEnd() {
    var channel = new EmbeddedChannel();
    List<Long> progress = new ArrayList<>();
    var response = Unpooled.wrappedBuffer(new byte[2 * ResponseWriter.PART_BYTES + 1]);

    ResponseWriter.writeInParts(channel, response, progress::add);
    assertThat(progress).isEmpty();
    channel.flush();

    assertThat(progress).hasSize(2);
    channel.finishAndReleaseAll();
    assertThat(response.refCnt()).isZero();
  }

  @Test
  void tellsAClientThatItsRequestIsStillArriving() throws IOException {
    start(config());
    try (RawClient client = connect()) {
      client.write(prefix(ApiKind.PRODUCE.code(), 1, 1_000_000));
      await()
          .until(
              () -> {
                client.write(new byte[1]);
                return client.hasInput();
              });
      assertThat(client.readFrame().kindCode()).isEqualTo(ApiKind.PEER_PING.code());
    }
  }

  @Test
  void closesStalledConnections() throws IOException {
    handle(
        ApiKind.FETCH,
        (request, responder) ->
            responder.respond(
                FetchResponse.getDefaultInstance(), Unpooled.directBuffer().writeZero(8 << 20)));
    handle(ApiKind.METADATA, NettyServerTest::respondEmpty);
    start(
        new NetworkConfig(
            1,
            1,
            FRAME_BYTES,
            FRAME_BYTES,
            10,
            64 << 20,
            64 << 20,
            4 << 20,
            100,
            5_000,
            3_000,
            MAX_PENDING,
            REQUEST_BYTES));
    try (RawClient silent = new RawClient(address);
        RawClient half = connect();
        RawClient deaf = new RawClient(address, 16 << 10);
        RawClient idle = connect()) {
      deaf.hello();
      half.write(prefix(ApiKind.PRODUCE.code(), 1, 1_000_000));
      deaf.send(ApiKind.FETCH, 1, FetchRequest.getDefaultInstance());
      assertThat(silent.isClosed()).isTrue();
      assertThat(half.isClosed()).isTrue();
      await().until(() -> metrics.closed(CloseReason.STALLED_RESPONSE).count() == 1);
      assertThat(metrics.closed(CloseReason.HANDSHAKE_TIMEOUT).count()).isEqualTo(1);
      assertThat(metrics.closed(CloseReason.STALLED_REQUEST).count()).isEqualTo(1);
      // An idle connection stays open.
      idle.send(ApiKind.METADATA, 2, MetadataRequest.getDefaultInstance());
      assertThat(idle.read().correlation()).isEqualTo(2);
    }
  }

  /** The OS defaults would keep a dead client's connection for hours. */
  @Test
  void shortensTcpKeepalive() throws IOException {
    List<Integer> idleSeconds = new CopyOnWriteArrayList<>();
    handle(
        ApiKind.METADATA,
        (request, responder) -> {
          Channel channel = ((NettyConnection) request.connection()).channel();
          idleSeconds.add(channel.config().getOption(NettyServer.KEEP_IDLE));
          respondEmpty(request, responder);
        });
    start(config());
    try (RawClient client = connect()) {
      client.send(ApiKind.METADATA, 2, MetadataRequest.getDefaultInstance());
      assertThat(client.read().correlation()).isEqualTo(2);
    }
    assertThat(idleSeconds).containsExactly(60);
  }

  /** With an exhausted budget for responses, a progress report must not restart the timer. */
  @ParameterizedTest
  @ValueSource(ints = {64 << 20, 1})
  void slowFrameLosesItsReservation(int outBytes) throws IOException {
    start(
        new NetworkConfig(
            1,
            1,
            FRAME_BYTES,
            FRAME_BYTES,
            10,
            FRAME_BYTES,
            outBytes,
            4 << 20,
            100,
            600_000,
            3_000,
            MAX_PENDING,
            REQUEST_BYTES));
    try (RawClient trickling = connect()) {
      trickling.write(prefix(ApiKind.PRODUCE.code(), 1, 3 << 20));
      await()
          .ignoreExceptionsInstanceOf(IOException.class)
          .until(
              () -> {
                boolean closed = metrics.closed(CloseReason.STALLED_REQUEST).count() == 1;
                if (!closed) {
                  trickling.write(new byte[1]);
                }
                return closed;
              });
    }
    await().until(() -> budget("network_in") == 0);
  }

  @Test
  void movesBrokerToPeerEventLoop() throws IOException {
    List<String> threads = new CopyOnWriteArrayList<>();
    List<Integer> senders = new CopyOnWriteArrayList<>();
    handle(
        ApiKind.RAFT,
        (request, responder) -> {
          threads.add(Thread.currentThread().getName());
          senders.add(request.connection().peerBrokerId());
          responder.respond(RaftResponseHeader.getDefaultInstance(), request.payload().copy());
        });
    handle(
        ApiKind.METADATA,
        (request, responder) -> {
          threads.add(Thread.currentThread().getName());
          respondEmpty(request, responder);
        });
    start(config());
    try (RawClient broker = new RawClient(address);
        RawClient client = connect()) {
      PeerHelloResponse hello =
          broker.peerHello("shop", 2, SECRET).header(PeerHelloResponse.parser());
      assertThat(hello.getBrokerId()).isEqualTo(1);
      assertThat(hello.getIncarnation()).isEqualTo(IDENTITY.incarnation().toString());
      assertThat(hello.getVersion()).isEqualTo(1);
      for (int i = 2; i < 50; i++) {
        byte[] payload = new byte[i * 5_000];
        new Random(i).nextBytes(payload);
        broker.send(ApiKind.RAFT, i, RaftHeader.getDefaultInstance(), payload);
        RawClient.Response reply = broker.read();
        assertThat(reply.correlation()).isEqualTo(i);
        assertThat(reply.payload()).isEqualTo(payload);
      }
      client.send(ApiKind.METADATA, 2, MetadataRequest.getDefaultInstance());
      client.read();
    }
    assertThat(senders).hasSize(48).containsOnly(2);
    assertThat(threads.subList(0, 48)).allMatch(name -> name.startsWith("net-peer-1"));
    assertThat(threads.get(48)).startsWith("net-client-1");
  }

  @Test
  void framesAfterProofWaitForTheMove() throws IOException {
    List<String> threads = new CopyOnWriteArrayList<>();
    handle(
        ApiKind.RAFT,
        (request, responder) -> {
          threads.add(Thread.currentThread().getName());
          responder.respond(RaftResponseHeader.getDefaultInstance());
        });
    start(config());
    for (int round = 0; round < 20; round++) {
      try (RawClient broker = new RawClient(address)) {
        PeerHelloRequest hello = RawClient.peerHelloOf("shop", 2);
        broker.send(ApiKind.PEER_HELLO, 0, hello);
        PeerHelloResponse challenge = broker.read().header(PeerHelloResponse.parser());
        byte[] proof =
            RawClient.frame(
                ApiKind.PEER_PROOF, 1, RawClient.proofOf(hello, challenge, SECRET), new byte[0]);
        byte[] raft =
            RawClient.frame(ApiKind.RAFT, 2, RaftHeader.getDefaultInstance(), new byte[9]);
        ByteBuffer together = ByteBuffer.allocate(proof.length + 3 * raft.length);
        broker.write(together.put(proof).put(raft).put(raft).put(raft).array());
        assertThat(broker.read().correlation()).isEqualTo(1);
        for (int i = 0; i < 3; i++) {
          assertThat(broker.read().correlation()).isEqualTo(2);
        }
      }
    }
    assertThat(threads).hasSize(60).allMatch(name -> name.startsWith("net-peer-1"));
  }

  @Test
  void isolationHoldsRequestsAndResponsesUntilItEnds() throws IOException {
    List<Responder> parked = new CopyOnWriteArrayList<>();
    handle(
        ApiKind.RAFT,
        (request, responder) -> {
          if (request.frame().correlation() == 2) {
            parked.add(responder);
          } else {
            responder.respond(RaftResponseHeader.getDefaultInstance());
          }
        });
    start(config());
    try (RawClient broker = new RawClient(address)) {
      broker.peerHello("shop", 2, SECRET);
      broker.send(ApiKind.RAFT, 2, RaftHeader.getDefaultInstance());
      await().until(() -> parked.size() == 1);
      faults.isolateFrom(2);
      parked.get(0).respond(RaftResponseHeader.getDefaultInstance());
      broker.send(ApiKind.RAFT, 3, RaftHeader.getDefaultInstance());
      await()
          .until(() -> metrics.bytesIn.count() > 0 && metrics.requests(ApiKind.RAFT).count() == 1);
      // A peer's in-flight requests do not delay shutdown.
      assertThat(server.drain(5_000)).isTrue();
      await().until(() -> server.inFlightRequests() == 1);
      faults.heal();
      broker.send(ApiKind.RAFT, 4, RaftHeader.getDefaultInstance());
      for (int correlation = 2; correlation <= 4; correlation++) {
        assertThat(broker.read().correlation()).isEqualTo(correlation);
      }
    }
  }

  @Test
  void isolationHoldsHandshakeWithoutClosing() throws IOException {
    start(config());
    faults.isolateFrom(2);
    PeerHelloRequest hello = RawClient.peerHelloOf("shop", 2);
    try (RawClient cutOff = new RawClient(address);
        RawClient other = new RawClient(address)) {
      double before = metrics.bytesIn.count();
      cutOff.send(ApiKind.PEER_HELLO, 5, hello);
      await().until(() -> metrics.bytesIn.count() > before);
      assertThat(other.peerHello("shop", 3, SECRET).error().getCode()).isZero();
      assertThat(metrics.requests(ApiKind.PEER_HELLO).count()).isOne();
      faults.heal();
      assertThat(cutOff.read().correlation()).isEqualTo(5);
    }
    assertThat(metrics.requests(ApiKind.PEER_HELLO).count()).isEqualTo(2);
  }

  @Test
  void oneWayFaultHoldsOnlyResponses() throws IOException {
    handle(
        ApiKind.RAFT,
        (request, responder) -> responder.respond(RaftResponseHeader.getDefaultInstance()));
    start(config());
    try (RawClient broker = new RawClient(address)) {
      broker.peerHello("shop", 2, SECRET);
      faults.set(2, new NetworkFaults.Link(Flow.BLOCKED, Flow.HEALTHY));
      broker.send(ApiKind.RAFT, 2, RaftHeader.getDefaultInstance());
      await().until(() -> metrics.requests(ApiKind.RAFT).count() == 1);
      broker.send(ApiKind.RAFT, 3, RaftHeader.getDefaultInstance());
      await().until(() -> metrics.requests(ApiKind.RAFT).count() == 2);
      await().until(() -> server.inFlightRequests() == 2); // Neither response has been written.
      faults.heal();
      assertThat(broker.read().correlation()).isEqualTo(2);
      assertThat(broker.read().correlation()).isEqualTo(3);
    }
  }

  /** The connection changes its event loop while messages are delayed. */
  @Test
  void delayedMessagesKeepTheirOrder() throws IOException {
    Set<String> threads = ConcurrentHashMap.newKeySet();
    handle(
        ApiKind.RAFT,
        (request, responder) -> {
          threads.add(Thread.currentThread().getName());
          responder.respond(RaftResponseHeader.getDefaultInstance());
        });
    start(config());
    Flow late = new Flow(false, 20, 20, 0);
    faults.set(2, new NetworkFaults.Link(late, late));
    try (RawClient broker = new RawClient(address)) {
      long startNanos = System.nanoTime();
      broker.peerHello("shop", 2, SECRET);
      assertThat(System.nanoTime() - startNanos).isGreaterThanOrEqualTo(40_000_000L);
      for (int i = 0; i < 200; i++) {
        broker.send(ApiKind.RAFT, 10 + i, RaftHeader.getDefaultInstance(), new byte[100]);
      }
      for (int i = 0; i < 200; i++) {
        assertThat(broker.read().correlation()).isEqualTo(10 + i);
      }
      // Leave messages delayed, so that the leak check after shutdown covers them.
      broker.send(ApiKind.RAFT, 1, RaftHeader.getDefaultInstance(), new byte[100]);
    }
    assertThat(threads).allMatch(name -> name.startsWith("net-peer-1"));
  }

  @Test
  void rejectsForeignBrokers() throws IOException {
    start(config());
    try (RawClient otherCluster = new RawClient(address);
        RawClient sameId = new RawClient(address);
        RawClient otherIncarnation = new RawClient(address);
        RawClient client = connect()) {
      assertThat(otherCluster.peerHello("bank", 2, SECRET).error().getText())
          .isEqualTo(
              "Broker 2 of cluster bank connected to broker 1 of cluster shop. Check"
                  + " cluster.brokers");
      assertThat(otherCluster.isClosed()).isTrue();
      assertThat(sameId.peerHello("shop", 1, SECRET).error().getText())
          .startsWith("Two brokers have id 1 (incarnations incarnation-1 and ");
      assertThat(sameId.isClosed()).isTrue();
      RawClient.Response mismatch = otherIncarnation.peerHello("shop", 9, SECRET);
      assertThat(mismatch.error().getCode()).isEqualTo(ErrorCode.INCARNATION_MISMATCH.number());
      assertThat(mismatch.error().getText()).isEqualTo("broker 9 has another incarnation");
      assertThat(otherIncarnation.isClosed()).isTrue();
      assertThat(client.peerHello("shop", 2, SECRET).error().getText())
          .isEqualTo("PEER_HELLO must be the first request");
      assertThat(client.isClosed()).isTrue();
    }
  }

  @Test
  void sendsAndReleasesSlices() throws IOException {
    Path path = dir.resolve("segment");
    byte[] content = new byte[3 << 20];
    new Random(7).nextBytes(content);
    Files.write(path, content);
    TestSlices.OpenFile file = new TestSlices.OpenFile(new LocalDisk(), path);
    handle(
        ApiKind.FETCH,
        (request, responder) -> {
          int size = request.frame().correlation();
          try {
            respondWith(responder, file.slice(100, size, 1 << 20, size), file.slice(2 << 20, size));
          } catch (IOException failed) {
            throw new java.io.UncheckedIOException(failed);
          }
        });
    start(config());
    try (RawClient client = connect()) {
      // Cover both the copying path and the sendfile path.
      for (int size : new int[] {1, 1_000, 5_461, 5_462, 100_000, 700_001}) {
        client.send(ApiKind.FETCH, size, FetchRequest.getDefaultInstance());
        ByteBuffer expected = ByteBuffer.allocate(3 * size);
        expected.put(content, 100, size).put(content, 1 << 20, size).put(content, 2 << 20, size);
        RawClient.Response reply = client.read();
        assertThat(reply.correlation()).isEqualTo(size);
        assertThat(reply.payload()).isEqualTo(expected.array());
      }
      await().until(() -> file.openCount() == 0);
      assertThat(metrics.fileBytesOut.count()).isEqualTo(3L * (5_462 + 100_000 + 700_001));
      client.send(ApiKind.FETCH, 3, FetchRequest.getDefaultInstance());
      assertThat(client.read().payload()).hasSize(9);
    }
  }

  @Test
  void sendsAHeapRegionThatExceedsTheSocketBuffers() throws IOException {
    byte[] content = new byte[8 << 20];
    new Random(7).nextBytes(content);
    handle(
        ApiKind.FETCH, (request, responder) -> respondWith(responder, TestSlices.onHeap(content)));
    start(config());
    try (RawClient client = connect()) {
      client.send(ApiKind.FETCH, 2, FetchRequest.getDefaultInstance());
      assertThat(ByteBuffer.wrap(client.read().payload())).isEqualTo(ByteBuffer.wrap(content));
      assertThat(metrics.fileBytesOut.count()).isZero();
    }
  }

  @Test
  void closedConnectionReleasesSlices() throws IOException {
    Path path = dir.resolve("segment");
    Files.write(path, new byte[1 << 20]);
    TestSlices.OpenFile file = new TestSlices.OpenFile(new LocalDisk(), path);
    List<Responder> parked = new CopyOnWriteArrayList<>();
    handle(ApiKind.FETCH, (request, responder) -> parked.add(responder));
    start(config(10, 64 << 20, 64 << 20, 64 << 20, 100));
    try (RawClient client = new RawClient(address, 16 << 10)) {
      client.hello();
      for (int i = 0; i < 30; i++) {
        client.send(ApiKind.FETCH, i, FetchRequest.getDefaultInstance());
      }
      await().until(() -> parked.size() == 30);
      for (Responder responder : parked.subList(0, 20)) {
        respondWith(responder, file.slice(0, 1 << 20));
      }
      assertThat(file.openCount()).isEqualTo(1);
    }
    await().until(() -> server.connectionCount() == 0);
    for (Responder responder : parked.subList(20, 30)) {
      respondWith(responder, file.slice(0, 1 << 20));
    }
    await().until(() -> file.openCount() == 0);
    await().until(() -> budget("network_out") == 0);
  }

  @ParameterizedTest
  @ValueSource(booleans = {false, true})
  void errorInHandlerIsFatal(boolean inFuture) throws Exception {
    handle(
        ApiKind.METADATA,
        (request, responder) -> {
          Error error = new OutOfMemoryError("injected");
          if (!inFuture) {
            throw error;
          }
          responder.respondWhenDone(CompletableFuture.failedFuture(error));
        });
    start(config());
    try (RawClient client = connect()) {
      client.send(ApiKind.METADATA, 2, MetadataRequest.getDefaultInstance());
      assertThat(fatalError.get()).contains("OutOfMemoryError: injected");
    }
  }

  @Test
  void truncatedFileClosesConnection() throws IOException {
    Path path = dir.resolve("segment");
    Files.write(path, new byte[100_000]);
    TestSlices.OpenFile file = new TestSlices.OpenFile(new LocalDisk(), path);
    handle(
        ApiKind.FETCH,
        (request, responder) -> {
          try {
            respondWith(responder, file.slice(99_000, request.frame().correlation()));
          } catch (IOException failed) {
            throw new java.io.UncheckedIOException(failed);
          }
        });
    start(config());
    for (int size : new int[] {2_000, 50_000}) {
      try (RawClient client = connect()) {
        client.send(ApiKind.FETCH, size, FetchRequest.getDefaultInstance());
        assertThatThrownBy(client::read).isInstanceOf(IOException.class);
      }
    }
    await().until(() -> file.openCount() == 0);
    await().until(() -> budget("network_out") == 0);
  }

  @Test
  void reportsAddressInUse() throws IOException {
    start(config());
    try (NettyServer second =
        new NettyServer(
            config(),
            new Routes(),
            new NetworkMetrics(new SimpleMeterRegistry()),
            TestExecutors.of(1),
            new NetworkFaults(),
            null,
            ByteBufAllocator.DEFAULT)) {
      assertThatThrownBy(() -> second.start(address))
          .isInstanceOf(IOException.class)
          .hasMessageStartingWith(
              "Cannot listen on 127.0.0.1:" + address.getPort() + ": Address already in use")
          .hasMessageEndingWith(". Free the port or change the listen setting");
    }
  }

  @Test
  void drainRejectsNewRequestsAndAwaitsInFlightOnes() throws Exception {
    List<Responder> parked = new CopyOnWriteArrayList<>();
    handle(ApiKind.PRODUCE, (request, responder) -> parked.add(responder));
    handle(
        ApiKind.LIST_OFFSETS,
        (request, responder) -> responder.respond(ListOffsetsResponse.getDefaultInstance()));
    start(config());
    try (RawClient client = connect()) {
      client.send(ApiKind.PRODUCE, 1, ProduceRequest.getDefaultInstance());
      await().until(() -> parked.size() == 1);
      assertThat(server.drain(50)).isFalse();
      client.send(ApiKind.LIST_OFFSETS, 2, ListOffsetsRequest.getDefaultInstance());
      assertThat(client.read().error().getCode()).isEqualTo(ErrorCode.SHUTTING_DOWN.number());
      CountDownLatch drained = new CountDownLatch(1);
      Thread draining =
          new Thread(
              () -> {
                if (server.drain(600_000)) {
                  drained.countDown();
                }
              });
      draining.start();
      parked.get(0).respond(ProduceResponse.getDefaultInstance());
      assertThat(client.read().correlation()).isEqualTo(1);
      drained.await();
      server.close();
      assertThat(client.isClosed()).isTrue();
    }
    assertThat(metrics.closed(CloseReason.SHUTDOWN).count()).isEqualTo(1);
    assertThat(server.connectionCount()).isZero();
  }

  @Test
  void dropsResponseAfterShutdown() throws IOException {
    List<Responder> parked = new CopyOnWriteArrayList<>();
    handle(ApiKind.PRODUCE, (request, responder) -> parked.add(responder));
    start(config());
    try (RawClient client = connect()) {
      client.send(ApiKind.PRODUCE, 1, ProduceRequest.getDefaultInstance());
      await().until(() -> parked.size() == 1);
      server.close();
    }
    parked.get(0).respond(ProduceResponse.getDefaultInstance());
    await().until(() -> budget("network_out") == 0);
  }

  @Test
  void reportsAllCountersFromStartup() throws IOException {
    start(config());
    assertThat(metrics.registry.get("millrace.connections.closed").counters())
        .hasSameSizeAs(CloseReason.values())
        .allMatch(counter -> counter.count() == 0);
    assertThat(budget("network_in")).isZero();
    assertThat(metrics.registry.get("millrace.connections").gauge().value()).isZero();
    assertThat(metrics.registry.get("millrace.connections.limit").gauge().value()).isEqualTo(100);
  }

  @Test
  void closesClientWhoseDelayedResponsesWouldExhaustMemory() throws IOException {
    List<Responder> parked = new CopyOnWriteArrayList<>();
    handle(ApiKind.METADATA, (request, responder) -> parked.add(responder));
    start(config(100, 64 << 20, 1 << 20, 1 << 20, 256));
    var large = MetadataResponse.newBuilder().setClusterId("x".repeat(1 << 20)).build();
    try (RawClient client = connect()) {
      for (int i = 0; i < 50; i++) {
        client.send(ApiKind.METADATA, i, MetadataRequest.getDefaultInstance());
      }
      await().until(() -> parked.size() == 50);
      for (Responder responder : parked) {
        responder.respond(large);
        assertThat(allocator.metric().usedDirectMemory()).isLessThan(10 << 20);
      }
      assertThat(metrics.closed(CloseReason.STALLED_RESPONSE).count()).isEqualTo(1);
    }
  }

  @Test
  void failedFutureKeepsItsErrorCode() throws IOException {
    var failure = new MillraceException(ErrorCode.NO_METADATA_LEADER, "no leader");
    handle(
        ApiKind.METADATA,
        (request, responder) -> responder.respondWhenDone(CompletableFuture.failedFuture(failure)));
    start(config());
    try (RawClient client = connect()) {
      client.send(ApiKind.METADATA, 2, MetadataRequest.getDefaultInstance());
      var response = client.read();
      assertThat(ErrorCode.of(response.error().getCode())).isEqualTo(ErrorCode.NO_METADATA_LEADER);
      assertThat(response.error().getText()).isEqualTo("no leader");
    }
    assertThat(metrics.errors.total()).isZero();
  }
}
