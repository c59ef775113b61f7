package io.millrace.broker.net;

import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelInitializer;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Stops accepting on a port while too many new sockets wait for their event loop.
 *
 * <p>{@link ConnectionAdmission} sees a socket only on that loop. When thousands of clients connect
 * at once, the accept thread would run ahead and use up the file descriptors. In the kernel's
 * backlog, a connection needs none.
 */
final class AcceptGate extends ChannelInboundHandlerAdapter {

  static final int MAX_WAITING = 16;

  private final AtomicInteger waiting = new AtomicInteger();

  @Override
  public void channelRead(ChannelHandlerContext port, Object accepted) {
    if (waiting.incrementAndGet() >= MAX_WAITING) {
      port.channel().config().setAutoRead(false);
    }
    var onEventLoop =
        new ChannelInitializer<Channel>() {
          @Override
          protected void initChannel(Channel socket) {
            if (waiting.decrementAndGet() < MAX_WAITING / 4) {
              port.channel().config().setAutoRead(true);
            }
          }
        };
    ((Channel) accepted).pipeline().addLast(onEventLoop);
    port.fireChannelRead(accepted);
  }
}
