package io.millrace.broker.net;

import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.FrameFormat;
import io.millrace.protocol.frame.Frames;
import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.handler.codec.TooLongFrameException;
import io.netty.util.ReferenceCountUtil;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.function.BooleanSupplier;
import java.util.function.IntSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Splits a byte stream into frames with a 32-bit size prefix. Unlike Netty's decoder, it reports
 * the pending size, so that the {@link InboundGate} can reserve a frame before it is allocated.
 */
final class SizePrefixDecoder extends ChannelInboundHandlerAdapter {

  private final IntSupplier maxFrameBytes;
  private final ByteBuffer prefix = ByteBuffer.allocate(Integer.BYTES);
  private final BooleanSupplier paused;
  private final Queue<ByteBuf> unread = new ArrayDeque<>();
  private @Nullable ByteBuf frame;

  /**
   * Creates a decoder that starts no new frame while {@code paused} is true. It continues with the
   * next buffer that it receives, which may be empty.
   */
  SizePrefixDecoder(IntSupplier maxFrameBytes, BooleanSupplier paused) {
    this.paused = paused;
    this.maxFrameBytes = maxFrameBytes;
  }

  /** Returns the full size of the partly received frame, or 0 if there is none. */
  int pendingFrameBytes() {
    return frame == null ? 0 : frame.maxCapacity();
  }

  @Override
  public void channelRead(ChannelHandlerContext ctx, Object message) {
    ByteBuf in = (ByteBuf) message;
    if (in.isReadable()) {
      unread.add(in);
    } else {
      in.release();
    }
    if (frame != null) {
      frame.ensureWritable(frame.maxWritableBytes()); // The gate has reserved the memory by now.
    }
    while (!unread.isEmpty() && (frame != null || !paused.getAsBoolean())) {
      ByteBuf complete = readFrame(ctx, unread.peek());
      if (!unread.peek().isReadable()) {
        unread.remove().release();
      }
      if (complete != null) {
        ctx.fireChannelRead(complete);
      }
    }
  }

  /** Returns the next frame, or null if the buffer ends before the frame does. */
  private @Nullable ByteBuf readFrame(ChannelHandlerContext ctx, ByteBuf in) {
    if (frame == null) {
      if (!readPrefix(in)) {
        return null;
      }
      frame = allocateFrame(ctx, in);
    }
    frame.writeBytes(in, Math.min(in.readableBytes(), frame.maxWritableBytes()));
    if (frame.maxWritableBytes() > 0) {
      return null;
    }
    ByteBuf complete = frame;
    frame = null;
    return complete;
  }

  /** Returns whether the size prefix is complete. */
  private boolean readPrefix(ByteBuf in) {
    while (prefix.hasRemaining()) {
      if (!in.isReadable()) {
        return false;
      }
      prefix.put(in.readByte());
    }
    return true;
  }

  private ByteBuf allocateFrame(ChannelHandlerContext ctx, ByteBuf in) {
    long size = Integer.toUnsignedLong(prefix.clear().getInt(0));
    int limit = maxFrameBytes.getAsInt();
    if (size > limit) {
      rejectNativeClient(ctx, in);
      throw new TooLongFrameException(
          "the frame has %d bytes and the limit is %d. Check the port, login and max.frame.bytes"
              .formatted(size, limit));
    }
    return ctx.alloc().buffer((int) Math.min(size, in.readableBytes()), (int) size);
  }

  /** If the size is really the start of a native frame, tells the client in its own protocol. */
  private void rejectNativeClient(ChannelHandlerContext ctx, ByteBuf in) {
    if (prefix.getShort(0) == FrameFormat.MAGIC && in.isReadable(Short.BYTES + Integer.BYTES)) {
      int kind = in.readUnsignedShort();
      int correlation = in.readInt();
      String text = "this port is for Kafka clients; use the broker's native port";
      ctx.writeAndFlush(
          Frames.errorResponse(ctx.alloc(), kind, correlation, ErrorCode.MALFORMED_REQUEST, text));
    }
  }

  @Override
  public void handlerRemoved(ChannelHandlerContext ctx) {
    unread.forEach(ByteBuf::release);
    unread.clear();
    ReferenceCountUtil.release(frame);
    frame = null;
  }
}
