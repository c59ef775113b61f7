package io.millrace.broker.net;

import static org.assertj.core.api.Assertions.assertThat;

import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.millrace.broker.api.Routes;
import io.millrace.broker.common.TestExecutors;
import io.millrace.broker.config.TestConfigs;
import io.millrace.broker.peer.NetworkFaults;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.FrameFormat;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufAllocator;
import io.netty.buffer.Unpooled;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.embedded.EmbeddedChannel;
import io.netty.channel.nio.NioIoHandler;
import java.nio.ByteBuffer;
import java.util.Random;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.Arguments;
import org.junit.jupiter.params.provider.MethodSource;

/** Invalid input must close the connection, be counted and use almost no memory. */
class GarbageTest {

  private static final long MAX_BYTES = 64 * 1024;

  private final NetworkConfig config = NetworkConfig.from(TestConfigs.defaults());
  private final NetworkMetrics metrics = new NetworkMetrics(new SimpleMeterRegistry());
  private final CountingAllocator allocator = new CountingAllocator();

  private NettyServer server;
  private MultiThreadIoEventLoopGroup peerLoops;

  @BeforeEach
  void start() {
    server =
        new NettyServer(
            config,
            new Routes(),
            metrics,
            TestExecutors.of(1),
            new NetworkFaults(),
            null,
            ByteBufAllocator.DEFAULT);
    peerLoops = new MultiThreadIoEventLoopGroup(1, NioIoHandler.newFactory());
  }

  @AfterEach
  void stop() {
    server.close();
    peerLoops.shutdownGracefully();
  }

  static Stream<Arguments> garbage() {
    byte[] random = new byte[4_000];
    new Random(3).nextBytes(random);
    random[0] = 0;
    return Stream.of(
        Arguments.of("random", random, CloseReason.GARBAGE),
        Arguments.of("TLS", new byte[] {0x16, 3, 1, 2, 0, 1, 0, 1}, CloseReason.GARBAGE),
        Arguments.of("HTTP", "GET / HTTP/1.1\r\n\r\n".getBytes(), CloseReason.GARBAGE),
        Arguments.of("magic only, then wrong", new byte[] {0x4d, 0x53}, CloseReason.GARBAGE),
        Arguments.of("version", prefix(9, 0, 10), CloseReason.UNSUPPORTED_VERSION),
        Arguments.of("flags", prefix(1, 0x80, 10), CloseReason.GARBAGE),
        Arguments.of("largest length", prefix(1, 0, -1), CloseReason.FRAME_TOO_LARGE),
        Arguments.of(
            "a megabyte before the handshake", prefix(1, 0, 1 << 20), CloseReason.FRAME_TOO_LARGE),
        Arguments.of("length 0", prefix(1, 0, 0), CloseReason.MALFORMED_FRAME),
        Arguments.of(
            "header longer than the frame",
            ByteBuffer.allocate(16).put(prefix(1, 0, 2)).put((byte) 99).put((byte) 0).array(),
            CloseReason.MALFORMED_FRAME));
  }

  private static byte[] prefix(int version, int flags, int length) {
    return ByteBuffer.allocate(FrameFormat.PREFIX_BYTES)
        .putShort((short) FrameFormat.MAGIC)
        .put((byte) version)
        .put((byte) flags)
        .putShort((short) ApiKind.HELLO.code())
        .putInt(1)
        .putInt(length)
        .array();
  }

  @ParameterizedTest(name = "{0}")
  @MethodSource("garbage")
  void closesConnectionWithBoundedMemory(String name, byte[] bytes, CloseReason reason) {
    EmbeddedChannel channel = new EmbeddedChannel();
    channel.config().setAllocator(allocator);
    ServerContext shared = new ServerContext(config, metrics, new NetworkFaults(), peerLoops);
    NettyConnection connection = new NettyConnection(channel, shared);
    server.addHandlers(channel, connection);
    // Deliver the bytes in fragments.
    for (int i = 0; i < bytes.length && channel.isOpen(); i += 7) {
      channel.writeInbound(Unpooled.copiedBuffer(bytes, i, Math.min(7, bytes.length - i)));
    }
    channel.runPendingTasks();
    assertThat(channel.isOpen()).isFalse();
    assertThat(metrics.closed(reason).count()).isEqualTo(1);
    assertThat(allocator.allocated()).isLessThan(MAX_BYTES);
    for (ByteBuf reply = channel.readOutbound(); reply != null; ) {
      reply.release();
      reply = channel.readOutbound();
    }
    channel.finishAndReleaseAll();
    assertThat(allocator.used()).isZero();
    assertThat(shared.outBudget.used()).isZero();
  }
}
