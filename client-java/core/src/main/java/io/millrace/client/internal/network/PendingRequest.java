package io.millrace.client.internal.network;

import com.google.protobuf.Message;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelFuture;
import io.netty.util.ReferenceCountUtil;
import io.netty.util.concurrent.Future;
import org.jspecify.annotations.Nullable;

/**
 * A request that has not completed yet. It owns the payload until that is written to the channel.
 * Used on the event loop.
 */
final class PendingRequest<R extends Message> {

  final Api<R> api;
  final Message header;
  final long timeoutMillis;
  final int expectedBroker;
  private final ResponseHandler<R> handler;
  private @Nullable ByteBuf payload;

  int correlation;

  @Nullable Future<?> timeout;

  /** Null until the request is written. */
  @Nullable ChannelFuture write;

  PendingRequest(
      Api<R> api,
      Message header,
      @Nullable ByteBuf payload,
      long timeoutMillis,
      int expectedBroker,
      ResponseHandler<R> handler) {
    this.api = api;
    this.header = header;
    this.payload = payload;
    this.timeoutMillis = timeoutMillis;
    this.expectedBroker = expectedBroker;
    this.handler = handler;
  }

  @Nullable ByteBuf takePayload() {
    ByteBuf taken = payload;
    payload = null;
    return taken;
  }

  /**
   * Returns false if the request was never written or its write failed. A broker never executes a
   * partial frame.
   */
  boolean maybeSent() {
    return write != null && !(write.isDone() && !write.isSuccess());
  }

  /** See {@link ResponseHandler#deadlineNanos}. */
  long deadlineNanos() {
    return handler.deadlineNanos();
  }

  void finish(R response, ByteBuf body) {
    release();
    handler.onResponse(response, body);
  }

  void fail(MillraceException failure) {
    release();
    handler.onFailure(failure);
  }

  /** Fails the request with an outcome that depends on whether it may have been sent. */
  void failConnection(BrokerAddress address, String reason) {
    fail(
        maybeSent()
            ? new MillraceException(
                ErrorCode.DISCONNECTED,
                "the connection to " + address + " closed before the response: " + reason)
            : new MillraceException(ErrorCode.UNREACHABLE, address + ": " + reason));
  }

  private void release() {
    if (timeout != null) {
      timeout.cancel(false);
      timeout = null;
    }
    ReferenceCountUtil.release(takePayload());
  }
}
