package io.millrace.jdbc;

import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reads an outbox's backlog for gauges. A registry reads its gauges inside a scrape, and a pool can
 * wait half a minute for a connection. So the query runs on a thread of its own, one at a time, and
 * a gauge waits only briefly for it. Thread-safe.
 */
final class BacklogReader {

  private static final Logger LOG = LoggerFactory.getLogger(BacklogReader.class);
  private static final long WAIT_MILLIS = 500;

  private final Callable<Outbox.Backlog> backlog;
  private CompletableFuture<Optional<Outbox.Backlog>> query =
      CompletableFuture.completedFuture(Optional.empty());
  private CompletableFuture<Optional<Outbox.Backlog>> answer = query;

  private boolean wasLate;

  BacklogReader(Callable<Outbox.Backlog> backlog) {
    this.backlog = backlog;
  }

  /**
   * Returns nothing if the database fails or hangs. If every query is slow, as for a large backlog,
   * it returns the result of the previous one.
   */
  synchronized Optional<Outbox.Backlog> read() {
    if (query.isDone()) {
      Optional<Outbox.Backlog> ifLate = wasLate ? query.join() : Optional.empty();
      query = CompletableFuture.supplyAsync(this::runQuery, BacklogReader::startDaemon);
      answer = query.copy().completeOnTimeout(ifLate, WAIT_MILLIS, TimeUnit.MILLISECONDS);
    }
    Optional<Outbox.Backlog> result = answer.join();
    wasLate = !query.isDone();
    return result;
  }

  private Optional<Outbox.Backlog> runQuery() {
    try {
      return Optional.of(backlog.call());
    } catch (Exception e) {
      LOG.warn("Cannot read the outbox backlog: {}", e.toString());
      return Optional.empty();
    }
  }

  private static void startDaemon(Runnable task) {
    Thread thread = new Thread(task, "millrace-outbox-gauges");
    thread.setDaemon(true);
    thread.start();
  }
}
