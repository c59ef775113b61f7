package io.millrace.broker.net;

import com.google.protobuf.Message;
import io.millrace.broker.api.Responder;
import io.millrace.broker.log.FetchSlice;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frames;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufAllocator;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;

/**
 * The answer to one request. Owns what it is given until the connection's writer takes it over.
 * Threads: any.
 */
final class NettyResponder implements Responder {

  private final NettyConnection connection;
  private final ApiKind kind;
  private final int correlation;
  private final AtomicBoolean responded = new AtomicBoolean();

  NettyResponder(NettyConnection connection, ApiKind kind, int correlation) {
    this.connection = connection;
    this.kind = kind;
    this.correlation = correlation;
  }

  boolean hasResponded() {
    return responded.get();
  }

  @Override
  public void respond(Message header) {
    respond(header, (ByteBuf) null);
  }

  @Override
  public void respond(Message header, ByteBuf payload) {
    claim(payload, null);
    ByteBuf frame;
    try {
      frame = Frames.encode(allocator(), kind, true, correlation, header, payload);
    } catch (RuntimeException | Error fault) {
      cannotEncode(fault);
      return;
    }
    send(frame);
  }

  @Override
  public void respond(Message header, List<FetchSlice> slices, Runnable release) {
    claim(null, release);
    ByteBuf head;
    try {
      head =
          Frames.encodePrefix(
              allocator(), kind, true, correlation, header, OutboundResponse.bytesOf(slices));
    } catch (RuntimeException | Error fault) {
      release.run();
      cannotEncode(fault);
      return;
    }
    connection.send(OutboundResponse.of(head, slices, release));
  }

  /** The caller has answered and is not to blame; the client gets the fault. */
  private void cannotEncode(Throwable fault) {
    connection.counters().errors.record("encoding of an answer to " + kind, fault);
    if (fault instanceof Error) {
      connection.close(CloseReason.IO_ERROR); // No memory: there is none for another answer.
      return;
    }
    send(error(ErrorCode.SERVER_ERROR, "the answer to " + kind + " cannot be sent: " + fault));
  }

  private ByteBufAllocator allocator() {
    return connection.channel().alloc();
  }

  @Override
  public void noResponse() {
    claim(null, null);
    connection.completeWithoutResponse();
  }

  @Override
  public void fail(ErrorCode code, String text) {
    claim(null, null);
    send(error(code, text));
  }

  @Override
  public void failAndClose(ErrorCode code, String text) {
    failAndClose(
        code,
        text,
        code == ErrorCode.UNAUTHENTICATED ? CloseReason.UNAUTHENTICATED : CloseReason.REJECTED);
  }

  void failAndClose(ErrorCode code, String text, CloseReason reason) {
    claim(null, null);
    connection.closeAfter(OutboundResponse.thenClose(error(code, text), reason));
  }

  private ByteBuf error(ErrorCode code, String text) {
    return Frames.errorResponse(allocator(), kind, correlation, code, text);
  }

  private void send(ByteBuf frame) {
    connection.send(OutboundResponse.of(frame));
  }

  private void claim(ByteBuf payloadOrNull, Runnable releaseOrNull) {
    if (!responded.compareAndSet(false, true)) {
      if (payloadOrNull != null) {
        payloadOrNull.release();
      }
      if (releaseOrNull != null) {
        releaseOrNull.run();
      }
      throw new IllegalStateException(
          kind + " #" + Integer.toUnsignedString(correlation) + " was answered before");
    }
  }
}
