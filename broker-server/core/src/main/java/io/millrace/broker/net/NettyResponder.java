package io.millrace.broker.net;

import com.google.protobuf.Message;
import io.millrace.broker.api.Responder;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Platform;
import io.millrace.broker.log.FetchSlice;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.ApiKind;
import io.millrace.protocol.frame.Frames;
import io.millrace.protocol.frame.MalformedFrameException;
import io.netty.buffer.ByteBuf;
import io.netty.buffer.ByteBufAllocator;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/** Encodes the response to one request and queues it on the connection. Thread-safe. */
final class NettyResponder implements Responder {

  private final NettyConnection connection;
  private final ApiKind kind;
  private final int correlation;
  private final long startNanos = Platform.current().nanoTime();
  private final AtomicBoolean responded = new AtomicBoolean();
  private volatile Runnable releaseRequest = () -> {};

  NettyResponder(NettyConnection connection, ApiKind kind, int correlation) {
    this.connection = connection;
    this.kind = kind;
    this.correlation = correlation;
  }

  /** Sets the action that frees the request's memory once it has a response. */
  void onResponse(Runnable release) {
    releaseRequest = release;
  }

  @Override
  public void respond(Message header) {
    respond(header, (ByteBuf) null);
  }

  @Override
  public void respond(Message header, @Nullable ByteBuf payload, Runnable release) {
    claim(payload, release);
    ByteBuf frame;
    try {
      frame = Frames.encode(allocator(), kind, true, correlation, header, payload);
    } catch (RuntimeException e) {
      release.run();
      sendServerError(e);
      return;
    }
    connection.send(OutboundResponse.of(frame, List.of(), release));
  }

  @Override
  public void respond(Message header, List<FetchSlice> slices, Runnable release) {
    claim(null, release);
    ByteBuf head;
    try {
      long payloadBytes = OutboundResponse.bytesOf(slices);
      head = Frames.encodePrefix(allocator(), kind.code(), true, correlation, header, payloadBytes);
    } catch (RuntimeException e) {
      release.run();
      sendServerError(e);
      return;
    }
    connection.send(OutboundResponse.of(head, slices, release));
  }

  @Override
  public void fail(Throwable failure) {
    FatalErrorHandler.reportIfError(failure);
    if (responded.get()) {
      connection.metrics().errors.record(kind + " request", failure);
    } else if (failure instanceof MillraceException e) {
      reject(e.code(), e.text());
    } else if (failure instanceof MalformedFrameException e) {
      if (connection.role().isAdmitted()) {
        reject(e.code(), e.getMessage());
      } else {
        failAndClose(e.code(), e.getMessage(), CloseReason.MALFORMED_FRAME);
      }
    } else {
      claim(null, null);
      sendServerError(failure);
    }
  }

  private void reject(ErrorCode code, @Nullable String text) {
    connection.metrics().rejectedRequests.increment();
    fail(code, text);
  }

  private void sendServerError(Throwable failure) {
    connection.metrics().errors.record(kind + " request", failure);
    send(error(ErrorCode.SERVER_ERROR, kind + " failed: " + failure));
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
  public void respondPartially(Message header, ByteBuf payload) {
    connection.send(
        OutboundResponse.partial(
            Frames.encode(allocator(), kind, true, correlation, header, payload)));
  }

  @Override
  public void fail(ErrorCode code, @Nullable String text) {
    claim(null, null);
    send(error(code, text));
  }

  @Override
  public void failAndClose(ErrorCode code, @Nullable String text) {
    failAndClose(
        code,
        text,
        code == ErrorCode.UNAUTHENTICATED
            ? CloseReason.UNAUTHENTICATED
            : connection.rejectionReason());
  }

  void failAndClose(ErrorCode code, @Nullable String text, CloseReason reason) {
    claim(null, null);
    connection.closeAfter(OutboundResponse.thenClose(error(code, text), reason));
  }

  private ByteBuf error(ErrorCode code, @Nullable String text) {
    return Frames.errorResponse(allocator(), kind.code(), correlation, code, text);
  }

  private void send(ByteBuf frame) {
    connection.send(OutboundResponse.of(frame));
  }

  private void claim(@Nullable ByteBuf payload, @Nullable Runnable release) {
    if (!responded.compareAndSet(false, true)) {
      if (payload != null) {
        payload.release();
      }
      if (release != null) {
        release.run();
      }
      throw new IllegalStateException(
          kind + " #" + Integer.toUnsignedString(correlation) + " already has a response");
    }
    releaseRequest.run();
    connection
        .metrics()
        .requests(kind)
        .record(Platform.current().nanoTime() - startNanos, TimeUnit.NANOSECONDS);
  }
}
