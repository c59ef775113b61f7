package io.millrace.http.server;

import io.millrace.broker.api.DeduplicatingErrorLog;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.FatalErrorHandler;
import io.netty.channel.ChannelFuture;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Semaphore;
import java.util.function.Function;
import org.slf4j.LoggerFactory;

/** Runs routes on a thread pool, with a limit on unfinished requests. Thread-safe. */
final class Workers {

  static final int MAX_PENDING = 32;

  /** Without a quorum, each open console page has up to three requests that wait for a timeout. */
  private static final int THREADS = 16;

  private final DeduplicatingErrorLog errors =
      new DeduplicatingErrorLog(LoggerFactory.getLogger(HttpServer.class));
  private final Semaphore permits = new Semaphore(MAX_PENDING);
  private final ExecutorService pool;

  Workers(BrokerExecutors executors, String name) {
    pool = executors.newPool(name, THREADS);
  }

  /**
   * Handles a request in the background, or throws {@link HttpException} if too many are pending.
   *
   * @param sender writes the response. The request is pending until then, which bounds the memory
   *     that slow clients can hold.
   */
  void submit(Route route, Request request, Function<Response, ChannelFuture> sender) {
    if (!permits.tryAcquire()) {
      throw new HttpException(503, MAX_PENDING + " requests are already pending. Retry later");
    }
    pool.execute(
        () -> {
          Response response = call(route, request);
          if (!pool.isShutdown()) {
            sender.apply(response).addListener(sent -> permits.release());
          }
        });
  }

  private Response call(Route route, Request request) {
    try {
      return route.handle(request);
    } catch (HttpException e) {
      return e.toResponse();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return Response.text(503, "The broker is shutting down");
    } catch (Exception e) {
      FatalErrorHandler.reportIfError(e);
      errors.record("HTTP request", e);
      return Response.text(500, "Internal error. See the broker's log");
    }
  }

  void close() {
    pool.shutdownNow();
  }
}
