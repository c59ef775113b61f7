package io.millrace.simulation.cluster;

import com.google.protobuf.Message;
import io.millrace.broker.common.RejectedException;
import io.millrace.client.internal.network.Api;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frame;
import io.millrace.protocol.frame.FrameDecoder;
import io.millrace.protocol.frame.Frames;
import io.millrace.simulation.platform.Host;
import io.millrace.simulation.platform.SimulatedProcess;
import io.netty.buffer.ByteBufUtil;
import io.netty.buffer.Unpooled;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFuture;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.SimpleChannelInboundHandler;
import java.nio.ByteBuffer;
import java.util.concurrent.TimeUnit;

/** A client's connection to one broker, with one request at a time. */
final class Connection extends SimpleChannelInboundHandler<Frame> {

  static final int TIMEOUT_MILLIS = 3000;

  /** A response. Its header has been checked for an error. */
  record Response(Message header, ByteBuffer payload) {}

  private final SimulatedProcess process;
  private final Channel channel;
  private Response response;

  /** Connects, or throws {@link MillraceException}. */
  Connection(SimulatedProcess process, int broker) {
    this.process = process;
    channel = process.newSocket();
    channel.pipeline().addLast(new FrameDecoder(() -> Integer.MAX_VALUE), this);
    process.newEventLoops("client", 1, null).register(channel);
    ChannelFuture connected = channel.connect(Host.addressOf(broker));
    if (!process.waitUntil(connected::isDone, TimeUnit.SECONDS.toNanos(1))
        || !connected.isSuccess()) {
      channel.close();
      throw new RejectedException(ErrorCode.UNREACHABLE, "cannot connect to broker " + broker);
    }
  }

  boolean isOpen() {
    return channel.isOpen();
  }

  /** After a timeout the connection closes, but the request may still reach the broker. */
  Response exchange(ApiKind kind, Message request, ByteBuffer payload, int timeoutMillis) {
    response = null;
    channel.writeAndFlush(
        Frames.encode(
            channel.alloc(),
            kind,
            false,
            1,
            request,
            payload == null ? null : Unpooled.wrappedBuffer(payload)));
    process.waitUntil(
        () -> response != null || !isOpen(), TimeUnit.MILLISECONDS.toNanos(timeoutMillis));
    if (response == null) {
      process.awaitUninterruptibly(channel.close(), Long.MAX_VALUE);
      throw new RejectedException(ErrorCode.DISCONNECTED, "no response");
    }
    Client.check(Api.contextOf(response.header).getError());
    return response;
  }

  @Override
  protected void channelRead0(ChannelHandlerContext context, Frame frame) {
    if (!frame.isResponse()) {
      return; // The broker reports that the request is still arriving.
    }
    response =
        new Response(
            frame.header(frame.kind().response()),
            ByteBuffer.wrap(ByteBufUtil.getBytes(frame.payload())));
  }
}
