package io.millrace.broker.net;

import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.log.FetchSlice;
import io.millrace.broker.net.OrderedProtocol.Exchange;
import io.millrace.broker.net.OrderedProtocol.Response;
import io.millrace.pools.RaftPools;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.handler.codec.TooLongFrameException;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Iterator;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Starts the requests of an {@link OrderedProtocol} and sends their responses in request order.
 *
 * <p>The connection is not read while a request waits to be admitted, while one that is not
 * pipelined is in progress, or while the pipeline is full. A busy broker therefore slows a producer
 * through TCP, even one that never waits for a response. Runs on the event loop.
 */
final class OrderedDispatcher extends ChannelInboundHandlerAdapter {

  /** Well below the bytes that one partition accepts before it throttles. */
  static final int MAX_PIPELINE_BYTES = 4 << 20;

  private record Slot(Exchange exchange, int requestBytes) {
    boolean isDone() {
      return exchange.response().isDone() && exchange.admitted().isDone();
    }

    boolean letsNextStart() {
      return exchange.pipelined()
          && exchange.admitted().isDone()
          && !exchange.admitted().isCompletedExceptionally();
    }
  }

  private final NettyConnection connection;
  private final OrderedProtocol protocol;
  private final Deque<Slot> slots = new ArrayDeque<>();
  private long pipelineBytes;

  OrderedDispatcher(NettyConnection connection, OrderedProtocol protocol) {
    this.connection = connection;
    this.protocol = protocol;
  }

  @Override
  public void channelRead(ChannelHandlerContext ctx, Object message) {
    ByteBuf frame = (ByteBuf) message;
    try {
      if (connection.transport() == Transport.MISSING_TLS) {
        connection.closeTls(
            "the client sent plaintext. Set its security.protocol to SASL_SSL or SSL");
      } else if (!connection.isClosing() && ctx.channel().isActive()) {
        connection.requestStarted();
        RaftPools.submitTogether(() -> add(protocol.handle(connection, frame.nioBuffer()), frame));
      }
    } finally {
      frame.release();
    }
  }

  private void add(Exchange exchange, ByteBuf frame) {
    slots.add(new Slot(exchange, frame.readableBytes()));
    connection.setLastRequest(exchange.response(), exchange.admitted());
    pipelineBytes += frame.readableBytes();
    boolean waits = !exchange.admitted().isDone();
    if (waits || isFull()) {
      connection.pause(NettyConnection.ORDER);
    }
    if (waits) {
      frame.retain();
      exchange
          .admitted()
          .whenComplete(
              (result, failure) -> {
                frame.release();
                progressed(failure);
              });
    }
    exchange.response().whenComplete((response, failure) -> progressed(failure));
  }

  private void progressed(@Nullable Throwable failure) {
    FatalErrorHandler.reportIfError(failure);
    connection.runOnEventLoop(this::sendCompleted);
  }

  private boolean isFull() {
    return !slots.isEmpty()
        && (pipelineBytes >= MAX_PIPELINE_BYTES || !slots.getLast().letsNextStart());
  }

  /** Also runs after the connection has closed, when sending only releases the responses. */
  private void sendCompleted() {
    while (!slots.isEmpty() && slots.getFirst().isDone()) {
      Slot slot = slots.remove();
      pipelineBytes -= slot.requestBytes;
      boolean failed = slot.exchange.response().isCompletedExceptionally();
      if (!failed) {
        send(slot.exchange.response().join());
      }
      if ((failed || slot.exchange.admitted().isCompletedExceptionally())
          && !connection.isClosing()) {
        connection.closeAfter(
            OutboundResponse.thenClose(Unpooled.EMPTY_BUFFER, connection.rejectionReason()));
      }
    }
    if (!isFull()) {
      connection.resume(NettyConnection.ORDER);
    }
  }

  private void send(Response response) {
    if (connection.isClosing()) {
      response.release().run();
      return;
    }
    Iterator<ByteBuffer> buffers = response.buffers().iterator();
    for (FetchSlice slice : response.slices()) {
      connection.send(OutboundResponse.partial(Unpooled.wrappedBuffer(buffers.next()), slice));
    }
    ByteBuf tail = Unpooled.wrappedBuffer(buffers.next());
    connection.send(OutboundResponse.of(tail, List.of(), response.release()));
  }

  @Override
  public void exceptionCaught(ChannelHandlerContext ctx, Throwable cause) {
    FatalErrorHandler.reportIfError(cause);
    CloseReason reason = CloseReason.IO_ERROR;
    if (cause instanceof TooLongFrameException) {
      reason = CloseReason.FRAME_TOO_LARGE;
      String text = "Closed the connection from " + connection.remote() + ": " + cause.getMessage();
      connection.metrics().errors.recordEvent("close " + reason, text);
    } else if (!(cause instanceof IOException)) {
      connection.metrics().errors.record("Connection handling", cause);
    }
    connection.close(reason);
  }
}
