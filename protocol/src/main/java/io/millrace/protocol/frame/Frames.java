package io.millrace.protocol.frame;

import com.google.protobuf.CodedOutputStream;
import com.google.protobuf.Message;
import io.millrace.common.ErrorCode;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufAllocator;
import io.netty.util.ReferenceCountUtil;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.ByteBuffer;
import org.jspecify.annotations.Nullable;

/** Encodes frames in the {@link FrameFormat}. The caller owns the returned buffers. */
public final class Frames {

  private Frames() {}

  /**
   * Encodes a frame without copying the payload. Takes ownership of the payload even on failure.
   */
  public static ByteBuf encode(
      ByteBufAllocator alloc,
      ApiKind kind,
      boolean response,
      int correlation,
      Message header,
      @Nullable ByteBuf payload) {

    ByteBuf prefix;
    try {
      int payloadBytes = payload == null ? 0 : payload.readableBytes();
      prefix = encodePrefix(alloc, kind.code(), response, correlation, header, payloadBytes);
      if (payload == null || payloadBytes == 0) {
        ReferenceCountUtil.release(payload);
        return prefix;
      }
    } catch (RuntimeException e) {
      ReferenceCountUtil.release(payload);
      throw e;
    }
    return alloc
        .compositeBuffer(Math.max(2, 1 + payload.nioBufferCount()))
        .addComponent(true, prefix)
        .addFlattenedComponents(true, payload);
  }

  /** Encodes a response that contains only an error. The request kind may be unknown. */
  public static ByteBuf errorResponse(
      ByteBufAllocator alloc,
      int kindCode,
      int correlation,
      ErrorCode code,
      @Nullable String text) {
    Message header = Errors.response(Errors.info(code, text));
    return encodePrefix(alloc, kindCode, true, correlation, header, 0);
  }

  /** Encodes a frame up to its payload. The caller must then write exactly {@code payloadBytes}. */
  public static ByteBuf encodePrefix(
      ByteBufAllocator alloc,
      int kindCode,
      boolean response,
      int correlation,
      Message header,
      long payloadBytes) {
    int headerBytes = header.getSerializedSize();
    int varintBytes = CodedOutputStream.computeUInt32SizeNoTag(headerBytes);
    long length = (long) varintBytes + headerBytes + payloadBytes;
    if (payloadBytes < 0 || length > Integer.MAX_VALUE - FrameFormat.PREFIX_BYTES) {
      throw new IllegalArgumentException(
          "Frame of %s header and %s payload bytes exceeds 2 GiB"
              .formatted(headerBytes, payloadBytes));
    }
    int tailBytes = varintBytes + headerBytes;
    int totalBytes = FrameFormat.PREFIX_BYTES + tailBytes;
    ByteBuf buf = alloc.ioBuffer(totalBytes, totalBytes);
    try {
      buf.writeShort(FrameFormat.MAGIC);
      buf.writeByte(FrameFormat.VERSION);
      buf.writeByte(response ? FrameFormat.FLAG_RESPONSE : 0);
      buf.writeShort(kindCode);
      buf.writeInt(correlation);
      buf.writeInt((int) length);
      ByteBuffer tail = buf.nioBuffer(FrameFormat.PREFIX_BYTES, tailBytes);
      CodedOutputStream out = CodedOutputStream.newInstance(tail);
      out.writeUInt32NoTag(headerBytes);
      header.writeTo(out);
      out.flush();
      out.checkNoSpaceLeft();
      return buf.writerIndex(totalBytes);
    } catch (IOException e) {
      buf.release();
      throw new UncheckedIOException(e);
    } catch (RuntimeException e) {
      buf.release();
      throw e;
    }
  }
}
