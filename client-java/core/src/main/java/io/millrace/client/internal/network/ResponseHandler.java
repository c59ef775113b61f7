package io.millrace.client.internal.network;

import io.millrace.client.internal.util.Ticks;
import io.millrace.common.MillraceException;
import io.netty.buffer.ByteBuf;
import java.util.function.BiConsumer;
import java.util.function.Consumer;

/**
 * Receives the result of one request. Exactly one method is called, on the event loop or, after the
 * client has closed, on the sending thread. It must not block. Anything it throws is fatal.
 */
public interface ResponseHandler<R> {

  /**
   * @param payload valid only during this call
   */
  void onResponse(R response, ByteBuf payload);

  /** The failure's outcome is NOT_DONE only if the broker certainly did not apply the request. */
  void onFailure(MillraceException failure);

  /**
   * Returns the {@link Ticks} after which progress on a slow network no longer extends the
   * request's timeout.
   */
  default long deadlineNanos() {
    return Ticks.NEVER;
  }

  /** Returns a handler that passes each result to one of two functions. */
  static <R> ResponseHandler<R> of(
      BiConsumer<R, ByteBuf> onResponse, Consumer<MillraceException> onFailure) {
    return new ResponseHandler<>() {
      @Override
      public void onResponse(R response, ByteBuf payload) {
        onResponse.accept(response, payload);
      }

      @Override
      public void onFailure(MillraceException failure) {
        onFailure.accept(failure);
      }
    };
  }
}
