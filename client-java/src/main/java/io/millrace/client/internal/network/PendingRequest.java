package io.millrace.client.internal.network;

import com.google.protobuf.Message;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelFuture;
import io.netty.util.ReferenceCountUtil;
import io.netty.util.concurrent.Future;

/**
 * A request from the call of send to its answer.
 *
 * <p>Owns: the payload until it is handed to the channel. Threads: the event loop of its link.
 * Errors: what the answer's receiver throws is logged, and harms no other request.
 */
final class PendingRequest<R extends Message> {

  final Api<R> api;
  final Message header;
  final long timeoutMillis;
  final int expectedBroker;
  private final ResponseHandler<R> handler;
  private ByteBuf payload;

  int correlation;

  Future<?> timeout;

  /** Null until handed to the channel. */
  ChannelFuture write;

  PendingRequest(
      Api<R> api,
      Message header,
      ByteBuf payload,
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

  ByteBuf takePayload() {
    ByteBuf taken = payload;
    payload = null;
    return taken;
  }

  /**
   * False when the broker cannot have the whole request: it was never handed to the channel, or the
   * channel failed before the socket had taken its last byte. A frame that lacks bytes is never
   * executed.
   */
  boolean maybeSent() {
    return write != null && !(write.isDone() && !write.isSuccess());
  }

  void finish(R response, ByteBuf body) {
    release();
    handler.onResponse(response, body);
  }

  void fail(MillraceException failure) {
    release();
    handler.onFailure(failure);
  }

  /** With the outcome that follows from what was sent. */
  void failConnection(BrokerAddress address, String reason) {
    fail(
        maybeSent()
            ? new MillraceException(
                ErrorCode.DISCONNECTED,
                "the connection to " + address + " ended before the answer: " + reason)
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
