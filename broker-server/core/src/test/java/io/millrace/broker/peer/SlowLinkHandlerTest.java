package io.millrace.broker.peer;

import static io.millrace.broker.peer.SlowLinkHandler.PACKET_BYTES;
import static org.assertj.core.api.Assertions.assertThat;

import io.netty.bootstrap.Bootstrap;
import io.netty.buffer.ByteBuf;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.MultiThreadIoEventLoopGroup;
import io.netty.channel.SimpleChannelInboundHandler;
import io.netty.channel.nio.NioIoHandler;
import io.netty.channel.socket.nio.NioSocketChannel;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class SlowLinkHandlerTest {

  private final NetworkFaults faults = new NetworkFaults();
  private final BlockingQueue<Integer> packetSizes = new LinkedBlockingQueue<>();
  private final EventLoopGroup loop = new MultiThreadIoEventLoopGroup(1, NioIoHandler.newFactory());

  @AfterEach
  void stop() {
    loop.shutdownGracefully(0, 1, TimeUnit.SECONDS);
  }

  @Test
  void bytesTrickleInWhileTheSendersSocketIsFull() throws Exception {
    faults.limitInbound(50 * PACKET_BYTES);
    try (var server = ServerSocketChannel.open();
        SocketChannel sender = connectReceiver(server)) {
      sender.configureBlocking(false);
      ByteBuffer bytes = ByteBuffer.allocate(1 << 20);
      long sent = 0;
      long received = 0;
      for (int written; (written = sender.write(bytes.clear())) > 0; ) {
        sent += written;
        assertThat(sent).as("bytes sent without back pressure").isLessThan(64 << 20);
        int packet = packetSizes.take();
        assertThat(packet).isLessThanOrEqualTo(PACKET_BYTES);
        received += packet;
      }

      faults.heal();
      while (received < sent) {
        received += packetSizes.take();
      }
      assertThat(received).isEqualTo(sent);
    }
  }

  @Test
  void packetWaitsForThoseOfOtherConnections() {
    faults.limitInbound(1);

    assertThat(faults.queueInbound(3600)).isEqualTo(TimeUnit.HOURS.toNanos(1));
    assertThat(faults.queueInbound(3600)).isGreaterThan(TimeUnit.HOURS.toNanos(1));
  }

  /** Returns the sender's end of a new connection. */
  private SocketChannel connectReceiver(ServerSocketChannel server) throws Exception {
    server.bind(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0));
    Channel receiver =
        new Bootstrap()
            .group(loop)
            .channel(NioSocketChannel.class)
            .handler(new SlowLinkHandler(faults, () -> true))
            .connect(server.getLocalAddress())
            .sync()
            .channel();
    var recorder =
        new SimpleChannelInboundHandler<ByteBuf>() {
          @Override
          protected void channelRead0(ChannelHandlerContext ctx, ByteBuf packet) {
            packetSizes.add(packet.readableBytes());
          }
        };
    loop.submit(() -> receiver.pipeline().addLast(recorder)).sync();
    return server.accept();
  }
}
