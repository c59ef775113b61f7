package io.millrace.broker.net;

import io.millrace.broker.api.Connection;
import io.millrace.broker.log.FetchSlice;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.concurrent.CompletableFuture;

/**
 * A protocol such as Kafka's, in which each request has a 32-bit size prefix and responses are sent
 * in request order. {@link NettyServer} serves it on an additional port.
 */
public interface OrderedProtocol {

  /**
   * Starts a request. Runs on the event loop and must not block.
   *
   * @param request the bytes after the size, valid until the exchange is admitted
   */
  Exchange handle(Connection connection, ByteBuffer request);

  /**
   * A request in progress.
   *
   * @param response may complete on any thread. If it fails, the connection is closed after the
   *     earlier responses.
   * @param pipelined whether the next request may start before this one completes
   * @param admitted completes, on any thread, when the broker has taken over the request's work.
   *     The connection is not read until then. If it fails, the connection is closed after this
   *     response.
   */
  record Exchange(
      CompletableFuture<Response> response, boolean pipelined, CompletableFuture<?> admitted) {

    /** Creates an exchange that is admitted already. */
    public Exchange(CompletableFuture<Response> response, boolean pipelined) {
      this(response, pipelined, CompletableFuture.completedFuture(null));
    }
  }

  /**
   * An encoded response, including its size prefix.
   *
   * @param buffers the bytes before, between and after the slices
   * @param release runs once, when the response has been written or dropped
   */
  record Response(List<ByteBuffer> buffers, List<FetchSlice> slices, Runnable release) {

    /** Completes a one-way request. */
    public static final Response NONE =
        new Response(List.of(ByteBuffer.allocate(0)), List.of(), () -> {});
  }
}
