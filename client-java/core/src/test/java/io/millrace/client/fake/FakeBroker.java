package io.millrace.client.fake;

import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.FrameDecoder;
import io.netty.bootstrap.ServerBootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.socket.nio.NioServerSocketChannel;
import java.net.InetSocketAddress;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;

/** One broker's listening socket and connections. */
public final class FakeBroker {

  static final int MAX_FRAME_BYTES = 32 << 20;

  final int id;
  private final FakeCluster cluster;
  private final Set<Channel> connections = ConcurrentHashMap.newKeySet();
  final AtomicInteger accepted = new AtomicInteger();
  private final int port;
  private volatile boolean stopped;

  FakeBroker(int id, FakeCluster cluster, EventLoopGroup loops) {
    this.id = id;
    this.cluster = cluster;
    this.port = listen(loops);
  }

  public int id() {
    return id;
  }

  public int port() {
    return port;
  }

  public String address() {
    return "127.0.0.1:" + port;
  }

  public int accepted() {
    return accepted.get();
  }

  private int listen(EventLoopGroup loops) {
    ServerBootstrap bootstrap =
        new ServerBootstrap()
            .group(loops)
            .channel(NioServerSocketChannel.class)
            .childHandler(
                new ChannelInitializer<>() {
                  @Override
                  protected void initChannel(Channel channel) {
                    channel
                        .pipeline()
                        .addLast(new FrameDecoder(() -> MAX_FRAME_BYTES))
                        .addLast(new Handler());
                  }
                });
    Channel server = bootstrap.bind("127.0.0.1", 0).syncUninterruptibly().channel();
    return ((InetSocketAddress) server.localAddress()).getPort();
  }

  public void start() {
    stopped = false;
  }

  /**
   * Breaks all connections, and closes new ones at once. The broker keeps its port. Otherwise the
   * cluster of a concurrent test could take it and answer this test's client.
   */
  public void stop() {
    stopped = true;
    dropConnections();
  }

  public void dropConnections() {
    connections.forEach(c -> c.close().syncUninterruptibly());
  }

  private final class Handler extends ChannelInboundHandlerAdapter {
    @Override
    public void channelActive(ChannelHandlerContext ctx) {
      accepted.incrementAndGet();
      connections.add(ctx.channel());
      if (stopped) {
        ctx.close();
      }
    }

    @Override
    public void channelInactive(ChannelHandlerContext ctx) {
      connections.remove(ctx.channel());
    }

    @Override
    public void channelRead(ChannelHandlerContext ctx, Object message) {
      Frame frame = (Frame) message;
      try {
        cluster.handle(FakeBroker.this, ctx.channel(), frame);
      } finally {
        frame.release();
      }
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext ctx, Throwable cause) {
      ctx.close();
    }
  }
}
