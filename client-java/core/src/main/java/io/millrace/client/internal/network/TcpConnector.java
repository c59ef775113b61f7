package io.millrace.client.internal.network;

import io.millrace.client.internal.util.FatalErrorHandler;
import io.millrace.protocol.frame.FrameDecoder;
import io.millrace.protocol.frame.NameResolver;
import io.netty.bootstrap.Bootstrap;
import io.netty.buffer.PooledByteBufAllocator;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelHandler;
import io.netty.channel.ChannelInitializer;
import io.netty.channel.ChannelOption;
import io.netty.channel.EventLoop;
import io.netty.channel.WriteBufferWaterMark;
import io.netty.channel.socket.nio.NioSocketChannel;
import io.netty.util.concurrent.DefaultThreadFactory;
import io.netty.util.concurrent.Future;
import io.netty.util.concurrent.Promise;
import java.net.InetAddress;
import java.util.List;
import java.util.function.BiConsumer;

/** Opens TCP connections and installs the frame decoder. */
final class TcpConnector implements BrokerConnection.Connector {

  private static final int WRITE_LOW_BYTES = 1 << 20;
  private static final int WRITE_HIGH_BYTES = 4 << 20;

  private final ClientSettings config;
  private final NameResolver resolver;

  TcpConnector(ClientSettings config, FatalErrorHandler errors) {
    this.config = config;
    var threads = new DefaultThreadFactory("millrace-resolve", true);
    this.resolver =
        new NameResolver(
            task -> threads.newThread(() -> errors.run(task)), InetAddress::getAllByName);
  }

  @Override
  public void resolve(
      String host, EventLoop loop, BiConsumer<List<InetAddress>, Throwable> callback) {
    // If the client has closed meanwhile, the loop rejects the result, which nobody needs.
    resolver.resolve(host).whenCompleteAsync(callback, loop);
  }

  @Override
  public Future<Channel> connect(
      BrokerAddress address, InetAddress ip, EventLoop loop, ChannelHandler handler) {
    Promise<Channel> promise = loop.newPromise();
    ChannelFuture connecting =
        new Bootstrap()
            .group(loop)
            .channel(NioSocketChannel.class)
            // The default allocator does not reuse buffers as large as a fetch response.
            .option(ChannelOption.ALLOCATOR, PooledByteBufAllocator.DEFAULT)
            .option(ChannelOption.TCP_NODELAY, true)
            .option(ChannelOption.SO_KEEPALIVE, true)
            .option(ChannelOption.CONNECT_TIMEOUT_MILLIS, config.connectTimeoutMillis())
            .option(
                ChannelOption.WRITE_BUFFER_WATER_MARK,
                new WriteBufferWaterMark(WRITE_LOW_BYTES, WRITE_HIGH_BYTES))
            .handler(
                new ChannelInitializer<>() {
                  @Override
                  protected void initChannel(Channel channel) {
                    if (config.tlsOrNull() != null) {
                      channel
                          .pipeline()
                          .addLast(config.tlsOrNull().newHandler(channel.alloc(), address));
                    }
                    channel
                        .pipeline()
                        .addLast(new FrameDecoder(config::maxFrameBytes))
                        .addLast(handler);
                  }
                })
            .connect(ip, address.port());
    connecting.addListener(
        done -> {
          if (done.isSuccess()) {
            promise.setSuccess(connecting.channel());
          } else {
            promise.setFailure(done.cause());
          }
        });
    return promise;
  }
}
