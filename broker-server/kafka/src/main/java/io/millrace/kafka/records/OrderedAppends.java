package io.millrace.kafka.records;

import io.millrace.broker.api.Connection;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Platform;
import io.millrace.broker.partition.append.AppendResult;
import io.millrace.common.ErrorCode;
import io.millrace.kafka.protocol.CloseConnectionException;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;

/**
 * Hands the batches of one Produce to their partitions in order, and waits where a partition has no
 * room. The connection is not read meanwhile. Most Kafka clients pipeline without idempotence, so
 * rejecting the batch would let later ones overtake it:
 *
 * <pre>
 * producer          leader
 * batch 1     ->    no room: retriable error
 * batch 2     ->    room again: stored
 * batch 1     ->    stored after batch 2
 * </pre>
 *
 * <p>Kafka accepts writes in all the situations in which this class waits. If a batch without
 * idempotence is rejected nevertheless, the connection ends with that response.
 *
 * <p>It starts on the event loop. A compressed batch, and everything after a wait, runs on the
 * pool. Only one thread at a time works on a request.
 */
final class OrderedAppends {

  /** One batch of the request. */
  interface Write {
    boolean isCompressed();

    boolean isIdempotent();

    /** Offers the batch to its partition. The result is complete on return if it was rejected. */
    CompletableFuture<AppendResult> attempt();

    /** Receives the result of the last attempt, on any thread. */
    void finish(AppendResult result);
  }

  private static final long MAX_RETRY_MILLIS = 32;

  /**
   * Longer than an election or a transfer. After that, the client had better ask for the leader.
   */
  private static final long MAX_LEADER_WAIT_MILLIS = 5000;

  private final Connection connection;
  private final Executor pool;
  private final Queue<Write> writes;
  private final long timeoutMillis;
  private final long startNanos = Platform.current().nanoTime();
  private final CompletableFuture<Void> admitted = new CompletableFuture<>();
  private long retryMillis = 1;
  private boolean endsConnection;
  private volatile boolean closed;

  /**
   * @param timeoutMillis how long the request may wait for room
   */
  OrderedAppends(Connection connection, Executor pool, Queue<Write> writes, long timeoutMillis) {
    this.connection = connection;
    this.pool = pool;
    this.writes = writes;
    this.timeoutMillis = timeoutMillis;
  }

  /** Returns a future that completes when no batch waits, and fails if the connection must end. */
  CompletableFuture<Void> start() {
    advance();
    return admitted;
  }

  private void advance() {
    while (!writes.isEmpty()) {
      if (writes.element().isCompressed()) {
        // Each is a task of its own, so that the connections take turns.
        attemptOnPool(CompletableFuture.completedFuture(null));
        return;
      }
      if (!attempt()) {
        return;
      }
    }
    if (endsConnection) {
      admitted.completeExceptionally(new CloseConnectionException("a batch was not admitted"));
    } else {
      admitted.complete(null);
    }
  }

  private void attemptOnPool(CompletableFuture<?> after) {
    after
        .thenRunAsync(
            () -> {
              if (attempt()) {
                advance();
              }
            },
            pool)
        .exceptionally(
            failure -> {
              admitted.completeExceptionally(failure);
              FatalErrorHandler.taskFailed(failure);
              return null;
            });
  }

  /** Returns false if the first batch has to wait. */
  private boolean attempt() {
    Write write = writes.element();
    CompletableFuture<AppendResult> result = write.attempt();
    if (result.isDone() && result.join().status() instanceof Failure error) {
      long patience = patienceMillis(error);
      long waited = TimeUnit.NANOSECONDS.toMillis(Platform.current().nanoTime() - startNanos);
      if (waited < patience && !closed) {
        retryLater();
        return false;
      }
      boolean full =
          error.code() == ErrorCode.DISK_FULL || error.code() == ErrorCode.PARTITION_FULL;
      endsConnection |= (patience > 0 || full) && !write.isIdempotent();
    }
    writes.remove();
    retryMillis = 1;
    FatalErrorHandler.watch(result.thenAccept(write::finish));
    return true;
  }

  /** Returns how long a request waits for the cause of an error to pass. */
  private long patienceMillis(Failure error) {
    boolean inFirstElection =
        error.code() == ErrorCode.NOT_LEADER && error.leaderId() == 0 && error.leaderTerm() <= 1;
    if (inFirstElection || error.code() == ErrorCode.NOT_READY) {
      return Math.min(timeoutMillis, MAX_LEADER_WAIT_MILLIS);
    }
    return error.code() == ErrorCode.THROTTLED ? timeoutMillis : 0;
  }

  private void retryLater() {
    CompletableFuture<Void> due = new CompletableFuture<>();
    Runnable unregister =
        connection.onClose(
            () -> {
              closed = true;
              due.complete(null);
            });
    if (!closed) {
      connection.eventLoop().schedule(() -> due.complete(null), retryMillis, TimeUnit.MILLISECONDS);
    }
    retryMillis = Math.min(2 * retryMillis, MAX_RETRY_MILLIS);
    attemptOnPool(due.thenRun(unregister));
  }
}
