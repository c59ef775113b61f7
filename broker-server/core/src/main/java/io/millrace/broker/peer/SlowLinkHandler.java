package io.millrace.broker.peer;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * Applies {@link NetworkFaults#limitInbound} to one connection, as the first handler of its
 * pipeline. It passes the received bytes on in small packets, taking turns with the broker's other
 * connections. Meanwhile the socket is not read, so its buffers fill and the sender's writes wait.
 *
 * <p>Netty's traffic shaping would pass on each read whole, and would turn auto-read back on while
 * the server has paused the connection. Runs on the connection's event loop.
 */
public final class SlowLinkHandler extends ChannelDuplexHandler {

  static final int PACKET_BYTES = 4096;

  private final NetworkFaults faults;
  private final BooleanSupplier isPeer;
  private final Queue<ByteBuf> held = new ArrayDeque<>();

  /** Creates a handler that has no effect until {@code isPeer} returns true. */
  public SlowLinkHandler(NetworkFaults faults, BooleanSupplier isPeer) {
    this.faults = faults;
    this.isPeer = isPeer;
  }

  @Override
  public void channelRead(ChannelHandlerContext ctx, Object message) {
    if (held.isEmpty() && !(faults.limitsInbound() && isPeer.getAsBoolean())) {
      ctx.fireChannelRead(message);
      return;
    }
    held.add((ByteBuf) message);
    if (held.size() == 1) {
      scheduleNextPacket(ctx);
      // Turning auto-read off cancels the pending read. Restoring it requests a new one, which
      // read() blocks. So the setting still shows whether the server has paused the connection.
      boolean autoRead = ctx.channel().config().isAutoRead();
      ctx.channel().config().setAutoRead(false).setAutoRead(autoRead);
    }
  }

  @Override
  public void read(ChannelHandlerContext ctx) {
    if (held.isEmpty()) {
      ctx.read();
    }
  }

  private void scheduleNextPacket(ChannelHandlerContext ctx) {
    int bytes = Math.min(PACKET_BYTES, held.element().readableBytes());
    ctx.executor()
        .schedule(() -> deliver(ctx, bytes), faults.queueInbound(bytes), TimeUnit.NANOSECONDS);
  }

  private void deliver(ChannelHandlerContext ctx, int bytes) {
    if (held.isEmpty()) {
      return; // The connection has closed.
    }
    ByteBuf packet = held.element().readBytes(bytes);
    if (!held.element().isReadable()) {
      held.remove().release();
    }
    if (!held.isEmpty()) {
      scheduleNextPacket(ctx);
    }
    ctx.fireChannelRead(packet);
    ctx.pipeline().fireChannelReadComplete(); // With auto-read, this requests the next read.
  }

  @Override
  public void channelInactive(ChannelHandlerContext ctx) {
    held.forEach(ByteBuf::release);
    held.clear();
    ctx.fireChannelInactive();
  }
}
