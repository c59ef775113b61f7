package io.millrace.http.server;

import io.millrace.broker.api.DeduplicatingErrorLog;
import io.millrace.broker.common.Account;
import io.millrace.broker.common.BrokerExecutors;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.SharedBudget;
import io.netty.channel.ChannelFuture;
import java.util.concurrent.ExecutorService;
import java.util.function.Function;
import org.slf4j.LoggerFactory;

/**
 * Runs routes on a thread pool, with a limit on unfinished requests. Thread-safe.
 *
 * <p>The user of a request is unknown until a worker has checked the password. A request therefore
 * counts against its client's address first, and against its user after the login. The two budgets
 * are separate, so users who fill theirs cannot keep an administrator from logging in.
 */
final class Workers {

  static final int MAX_PENDING = 32;

  /** Enough for the requests of one console page. */
  private static final int RESERVED = 8;

  /**
   * More than one user can occupy. Without a quorum, each open console page has up to four requests
   * that wait for a timeout.
   */
  private static final int THREADS = MAX_PENDING / 2 + RESERVED;

  private final DeduplicatingErrorLog errors =
      new DeduplicatingErrorLog(LoggerFactory.getLogger(HttpServer.class));
  private final SharedBudget addresses = new SharedBudget(MAX_PENDING, 0);
  private final SharedBudget users = new SharedBudget(MAX_PENDING, RESERVED);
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
    Permit permit = new Permit();
    permit.moveTo(addresses, new Account(request.credentials().address().getHostAddress(), false));
    pool.execute(
        () -> {
          Response response = call(route, request.withOnLogin(user -> permit.moveTo(users, user)));
          if (!pool.isShutdown()) {
            sender.apply(response).addListener(sent -> permit.release());
          }
        });
  }

  /** The place of one request in one of the budgets. */
  private static final class Permit {
    private volatile Runnable release = () -> {};

    /**
     * Takes a place in {@code budget} and then frees the previous one. If the budget has no room,
     * this throws a 503 error and the request keeps its previous place.
     */
    void moveTo(SharedBudget budget, Account account) {
      if (!budget.tryAcquire(account, 1)) {
        throw new HttpException(
            503, "Too many pending requests: " + budget.describeUse(account) + ". Retry later");
      }
      release();
      release = () -> budget.release(account, 1);
    }

    void release() {
      release.run();
    }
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
