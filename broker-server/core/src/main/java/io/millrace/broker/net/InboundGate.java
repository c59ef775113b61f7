package io.millrace.broker.net;

import io.millrace.broker.api.Connection.Role;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelHandlerContext;
import io.netty.util.ReferenceCountUtil;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.function.IntSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Pauses a connection until the memory for its current frame is reserved.
 *
 * <p>Small frames need no reservation, because the connection limit bounds them. Brokers have a
 * separate budget, so clients cannot delay replication. Runs on the event loop.
 */
final class InboundGate extends ChannelDuplexHandler {

  static final int SMALL_FRAME_BYTES = 64 * 1024;

  private final NettyConnection connection;
  private final ServerContext shared;
  private final IntSupplier pendingFrameBytes;
  private FrameBudget.@Nullable Grant grant;
  private boolean passing;

  /** TLS turns one socket read into several buffers, so some can arrive after the pause. */
  private final Queue<ByteBuf> held = new ArrayDeque<>();

  InboundGate(NettyConnection connection, ServerContext shared, IntSupplier pendingFrameBytes) {
    this.shared = shared;
    this.connection = connection;
    this.pendingFrameBytes = pendingFrameBytes;
  }

  /** An empty buffer makes the decoder continue with the requests that it deferred in a pause. */
  @Override
  public void handlerAdded(ChannelHandlerContext ctx) {
    connection.onResume(
        () -> {
          if (!passing && ctx.channel().isActive()) {
            channelRead(ctx, Unpooled.EMPTY_BUFFER);
          }
        });
  }

  @Override
  public void channelRead(ChannelHandlerContext ctx, Object message) {
    held.add((ByteBuf) message);
    passHeld(ctx);
  }

  private void passHeld(ChannelHandlerContext ctx) {
    while (!held.isEmpty() && (!isWaiting() || connection.isClosing())) {
      pass(ctx, held.remove());
    }
  }

  private boolean isWaiting() {
    return grant != null && !grant.isGranted();
  }

  private void pass(ChannelHandlerContext ctx, ByteBuf message) {
    int bytes = message.readableBytes();
    shared.metrics.bytesIn.increment(bytes);
    if (connection.isClosing()) {
      ReferenceCountUtil.release(message);
      return;
    }
    int before = pendingFrameBytes.getAsInt();
    passing = true;
    ctx.fireChannelRead(message);
    passing = false;
    int pending = pendingFrameBytes.getAsInt();
    connection.received(bytes, pending > 0);
    if (grant != null && pending != before) {
      connection.whenAdmitted(grant::release); // The reserved frame is complete.
      grant = null;
    }
    if (grant == null && pending > SMALL_FRAME_BYTES) {
      reserve(ctx, pending);
    }
  }

  /** Blocks reads while paused. Netty's decoder requests them even with auto-read disabled. */
  @Override
  public void read(ChannelHandlerContext ctx) {
    if (!connection.isPaused()) {
      ctx.read();
    }
  }

  private void reserve(ChannelHandlerContext ctx, int bytes) {
    FrameBudget ofClients =
        bytes > shared.config.maxFrameBytes() ? shared.oversizedTurn : shared.clientInBudget;
    FrameBudget budget = connection.role() == Role.PEER ? shared.peerInBudget : ofClients;
    grant =
        budget.reserve(
            connection.account(), bytes, () -> connection.runOnEventLoop(() -> granted(ctx)));
    if (!grant.isGranted()) {
      connection.pause(NettyConnection.FRAME_BUDGET);
    }
  }

  private void granted(ChannelHandlerContext ctx) {
    if (!isWaiting()) {
      connection.resume(NettyConnection.FRAME_BUDGET);
      passHeld(ctx);
    }
  }

  @Override
  public void channelInactive(ChannelHandlerContext ctx) {
    handlerRemoved(ctx);
    ctx.fireChannelInactive();
  }

  @Override
  public void handlerRemoved(ChannelHandlerContext ctx) {
    held.forEach(ByteBuf::release);
    held.clear();
    releaseGrant();
  }

  private void releaseGrant() {
    if (grant != null) {
      grant.release();
      grant = null;
    }
  }
}
