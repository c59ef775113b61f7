package io.millrace.protocol.frame;

import static io.millrace.protocol.frame.FrameFormat.CORRELATION_OFFSET;
import static io.millrace.protocol.frame.FrameFormat.FLAGS_OFFSET;
import static io.millrace.protocol.frame.FrameFormat.FLAG_RESPONSE;
import static io.millrace.protocol.frame.FrameFormat.KIND_OFFSET;
import static io.millrace.protocol.frame.FrameFormat.LENGTH_OFFSET;
import static io.millrace.protocol.frame.FrameFormat.MAGIC;
import static io.millrace.protocol.frame.FrameFormat.MAX_VARINT_BYTES;
import static io.millrace.protocol.frame.FrameFormat.PREFIX_BYTES;
import static io.millrace.protocol.frame.FrameFormat.VERSION;
import static io.millrace.protocol.frame.FrameFormat.VERSION_OFFSET;

import io.millrace.common.ErrorCode;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufAllocator;
import io.netty.channel.ChannelHandlerContext;
import io.netty.handler.codec.ByteToMessageDecoder;
import java.util.List;
import java.util.function.BooleanSupplier;
import java.util.function.IntSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Splits a byte stream into {@link Frame}s, which are slices of the receive buffer.
 *
 * <p>Each field is validated as soon as it arrives, and the length is validated before memory is
 * allocated. The decoder buffers at most one frame plus one socket read.
 *
 * <p>Invalid input raises {@link MalformedFrameException} after all earlier frames are delivered.
 * Further input is discarded, and the channel's owner must close it.
 */
public final class FrameDecoder extends ByteToMessageDecoder {

  /**
   * Frames up to this size are allocated at once to avoid repeated copying. Larger buffers grow
   * with the received data, so a false length cannot allocate much memory.
   */
  static final int WHOLE_BUFFER_BYTES = 4 << 20;

  /** Extra capacity for the start of the next frame, equal to the largest socket read. */
  private static final int READ_AHEAD_BYTES = 64 << 10;

  private final IntSupplier maxFrameBytes;
  private final BooleanSupplier paused;
  private int pendingFrameBytes;
  private boolean broken;

  /**
   * Creates a decoder.
   *
   * @param maxFrameBytes supplies the length limit for each frame, which rises after the handshake
   */
  public FrameDecoder(IntSupplier maxFrameBytes) {
    this(maxFrameBytes, () -> false);
  }

  /**
   * Creates a decoder that starts no new frame while {@code paused} is true. It continues with the
   * next buffer that it receives, which may be empty.
   */
  public FrameDecoder(IntSupplier maxFrameBytes, BooleanSupplier paused) {
    this.paused = paused;
    this.maxFrameBytes = maxFrameBytes;
    setCumulator(this::cumulate);
  }

  /** Returns the full size of the partly received frame, or 0 if no length is pending. */
  public int pendingFrameBytes() {
    return pendingFrameBytes;
  }

  private ByteBuf cumulate(ByteBufAllocator alloc, ByteBuf cumulation, ByteBuf in) {
    ByteBuf target = cumulation;
    int missing = pendingFrameBytes - cumulation.readableBytes();
    if (missing > cumulation.maxFastWritableBytes() && pendingFrameBytes <= WHOLE_BUFFER_BYTES) {
      // The small limit before the handshake also bounds the extra capacity.
      int readAhead = Math.min(READ_AHEAD_BYTES, maxFrameBytes.getAsInt());
      target = alloc.buffer(pendingFrameBytes + readAhead);

      target.writeBytes(cumulation);
      cumulation.release();
    }
    return MERGE_CUMULATOR.cumulate(alloc, target, in);
  }

  @Override
  protected void decode(ChannelHandlerContext ctx, ByteBuf in, List<Object> out) {
    if (broken) {
      in.skipBytes(in.readableBytes());
      return;
    }
    if (pendingFrameBytes == 0 && paused.getAsBoolean()) {
      return;
    }
    try {
      Frame frame = next(in);
      if (frame != null) {
        out.add(frame);
      }
    } catch (MalformedFrameException e) {
      broken = true;
      pendingFrameBytes = 0;
      in.skipBytes(in.readableBytes());
      throw e;
    }
  }

  private @Nullable Frame next(ByteBuf in) {
    int start = in.readerIndex();
    int available = in.readableBytes();
    if (pendingFrameBytes > 0 && available < pendingFrameBytes) {
      return null;
    }
    checkPrefix(in, start, available);
    if (available < PREFIX_BYTES) {
      return null;
    }
    int kindCode = in.getUnsignedShort(start + KIND_OFFSET);
    int correlation = in.getInt(start + CORRELATION_OFFSET);
    int length = pendingFrameBytes - PREFIX_BYTES;
    if (pendingFrameBytes == 0) {
      length = checkedLength(in.getUnsignedInt(start + LENGTH_OFFSET), kindCode, correlation);
      if (available - PREFIX_BYTES < length) {
        pendingFrameBytes = PREFIX_BYTES + length;
        return null;
      }
    }
    pendingFrameBytes = 0;
    boolean response = (in.getByte(start + FLAGS_OFFSET) & FLAG_RESPONSE) != 0;
    return readFrame(in, kindCode, response, correlation, length);
  }

  /** Rejects foreign protocols at the first invalid byte. */
  private static void checkPrefix(ByteBuf in, int start, int available) {
    if (available >= 1 && in.getByte(start) != (byte) (MAGIC >>> 8)
        || available >= 2 && in.getByte(start + 1) != (byte) MAGIC) {
      throw MalformedFrameException.garbage(
          ErrorCode.MALFORMED_REQUEST,
          "Missing frame magic 0x4D52. This port serves only the Millrace protocol");
    }
    if (available > VERSION_OFFSET && in.getByte(start + VERSION_OFFSET) != VERSION) {
      throw MalformedFrameException.garbage(
          ErrorCode.UNSUPPORTED_VERSION,
          "Frame version %s is not supported. Use version %s"
              .formatted(in.getUnsignedByte(start + VERSION_OFFSET), VERSION));
    }
    if (available > FLAGS_OFFSET && (in.getByte(start + FLAGS_OFFSET) & ~FLAG_RESPONSE) != 0) {
      throw MalformedFrameException.garbage(
          ErrorCode.MALFORMED_REQUEST,
          "Frame flags 0x%x are not supported. Only 0x1 is defined"
              .formatted(in.getUnsignedByte(start + FLAGS_OFFSET)));
    }
  }

  private int checkedLength(long length, int kindCode, int correlation) {
    int limit = maxFrameBytes.getAsInt();
    if (length > limit) {
      throw MalformedFrameException.rejected(
          ErrorCode.FRAME_TOO_LARGE,
          "Frame of " + length + " bytes exceeds the limit of " + limit + " on this connection",
          kindCode,
          correlation);
    }
    if (length < 1) {
      throw MalformedFrameException.rejected(
          ErrorCode.MALFORMED_REQUEST,
          "Frame length 0 is invalid. The minimum is 1",
          kindCode,
          correlation);
    }
    return (int) length;
  }

  private static Frame readFrame(
      ByteBuf in, int kindCode, boolean response, int correlation, int length) {
    int start = in.readerIndex() + PREFIX_BYTES;
    int end = start + length;
    int at = start;
    long headerBytes = 0;
    int shift = 0;
    byte b;
    do {
      if (at == end || at - start == MAX_VARINT_BYTES) {
        throw MalformedFrameException.rejected(
            ErrorCode.MALFORMED_REQUEST,
            "Invalid header length varint in a frame of " + length + " bytes",
            kindCode,
            correlation);
      }
      b = in.getByte(at++);
      headerBytes |= (long) (b & 0x7F) << shift;
      shift += 7;
    } while (b < 0);
    if (headerBytes > end - at) {
      throw MalformedFrameException.rejected(
          ErrorCode.MALFORMED_REQUEST,
          "Header length %s exceeds the %s bytes left in the frame"
              .formatted(headerBytes, end - at),
          kindCode,
          correlation);
    }
    in.skipBytes(PREFIX_BYTES);
    ByteBuf body = in.readRetainedSlice(length);
    return new Frame(kindCode, response, correlation, body, at - start, (int) headerBytes);
  }
}
