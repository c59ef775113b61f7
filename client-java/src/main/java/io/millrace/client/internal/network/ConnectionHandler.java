package io.millrace.client.internal.network;

import io.millrace.protocol.frame.Frame;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;

/** Hands what happens on one channel to its link. Threads: the channel's event loop. */
final class ConnectionHandler extends ChannelInboundHandlerAdapter {

  private final BrokerConnection connection;
  private String reason = "closed by the broker";

  ConnectionHandler(BrokerConnection connection) {
    this.connection = connection;
  }

  @Override
  public void channelRead(ChannelHandlerContext ctx, Object message) {
    Frame frame = (Frame) message;
    try {
      connection.received(ctx.channel(), frame);
    } finally {
      frame.release();
    }
  }

  /** Something was read, a whole frame or not. */
  @Override
  public void channelReadComplete(ChannelHandlerContext ctx) {
    connection.bytesRead(ctx.channel());
  }

  @Override
  public void channelWritabilityChanged(ChannelHandlerContext ctx) {
    connection.writabilityChanged(ctx.channel());
  }

  @Override
  public void exceptionCaught(ChannelHandlerContext ctx, Throwable cause) {
    reason = Reasons.of(cause);
    ctx.close();
  }

  @Override
  public void channelInactive(ChannelHandlerContext ctx) {
    connection.closed(ctx.channel(), reason);
  }
}
