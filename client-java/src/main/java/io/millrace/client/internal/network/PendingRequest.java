package io.millrace.client.internal.network;

import com.google.protobuf.Message;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelFuture;
import io.netty.util.ReferenceCountUtil;
import io.netty.util.concurrent.Future;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A request from the call of send to its answer.
 *
 * <p>Owns: the payload until it is handed to the channel. Threads: the event loop of its link.
 * Errors: what the answer's receiver throws is logged, and harms no other request.
 */
final class PendingRequest<R extends Message> {

  private static final Logger LOG = LoggerFactory.getLogger(PendingRequest.class);

  final Api<R> api;
  final Message header;
  final long timeoutMillis;
  final int expectedBroker;
  private final ResponseHandler<R> handler;
  private ByteBuf payload;

  int correlation;
  long startedNanos;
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
    try {
      handler.onResponse(response, body);
    } catch (RuntimeException | Error e) {
      LOG.error("handling the answer to {} #{} failed", api.kind(), correlation, e);
    }
  }

  void fail(MillraceException failure) {
    release();
    try {
      handler.onFailure(failure);
    } catch (RuntimeException | Error e) {
      LOG.error("handling the failure of {} #{} failed", api.kind(), correlation, e);
    }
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
