package io.millrace.client.internal.transaction;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.network.Api;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.Futures;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.TransactionEndRequest;
import io.millrace.protocol.message.TransactionEpochResponse;
import io.millrace.protocol.message.TransactionInitRequest;
import io.millrace.protocol.message.TransactionRef;
import java.security.SecureRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * A producer's transactional id, with its current epoch and the coordinator requests that change
 * it. An epoch is used for at most one transaction, so a late request of one transaction can never
 * affect the next.
 *
 * <p>Used by the thread that runs a transaction. Any thread may call {@link #close}.
 */
final class TransactionalId {

  private static final Logger LOG = LoggerFactory.getLogger(TransactionalId.class);

  private final ClientContext context;
  private final ProducerConfig config;
  private final long instance = new SecureRandom().nextLong();

  /** The id with the latest known epoch. It has no epoch before the first INIT. */
  private volatile TransactionRef current;

  /** Whether the epoch is unused. If not, the next transaction needs an INIT. */
  private boolean unused;

  private boolean fenced;

  // The lock ensures that a transaction is either committed or aborted by the close.
  @GuardedBy("this")
  private boolean open;

  @GuardedBy("this")
  private boolean closed;

  @GuardedBy("this")
  private CompletableFuture<TransactionEpochResponse> ending =
      CompletableFuture.completedFuture(null);

  TransactionalId(ClientContext context, String id, ProducerConfig config) {
    this.context = context;
    this.config = config;
    this.current = TransactionRef.newBuilder().setId(id).build();
  }

  /**
   * Returns the epoch for a new transaction. If the previous one did not end cleanly, the
   * coordinator first finishes or aborts it. The request names the old epoch, so that a producer
   * that has been replaced cannot take the id back (KIP-360).
   */
  TransactionRef begin() {
    if (fenced) {
      throw new MillraceException(ErrorCode.PRODUCER_FENCED, "fenced before this transaction");
    }
    if (!unused) {
      var request =
          TransactionInitRequest.newBuilder()
              .setTransaction(current)
              .setTimeoutMillis((int) config.transactionTimeout().toMillis())
              .setInstance(instance);
      Deadline deadline = Deadline.after(config.deliveryTimeout().toMillis());
      awaitEpoch(
          context
              .requests()
              .toCoordinator(
                  Api.TRANSACTION_INIT, deadline, ctx -> request.setContext(ctx).build()));
    }
    synchronized (this) {
      checkOpen();
      open = true;
    }
    return current;
  }

  /** Ends a transaction that has written nothing. The coordinator has never heard of it. */
  synchronized void endEmpty() {
    open = false;
  }

  void commit() {
    awaitEpoch(end(true, config.deliveryTimeout().toMillis()));
  }

  /**
   * Tries to abort. If that fails, the next {@link #begin} or the transaction's timeout does it.
   */
  void abort() {
    try {
      awaitEpoch(end(false, config.requestTimeout().toMillis()));
    } catch (MillraceException e) {
      LOG.info("Failed to abort the transaction of {}: {}", current.getId(), e.getMessage());
    }
  }

  private synchronized CompletableFuture<TransactionEpochResponse> end(
      boolean commit, long timeoutMillis) {
    checkOpen();
    open = false;
    var request = TransactionEndRequest.newBuilder().setTransaction(current).setCommit(commit);
    ending =
        context
            .requests()
            .toCoordinator(
                Api.TRANSACTION_END,
                Deadline.after(timeoutMillis),
                ctx -> request.setContext(ctx).build());
    return ending;
  }

  private void awaitEpoch(CompletableFuture<TransactionEpochResponse> response) {
    unused = false;
    try {
      TransactionEpochResponse next = Futures.await(response);
      current =
          current.toBuilder().setProducerId(next.getProducerId()).setEpoch(next.getEpoch()).build();
      unused = true;
    } catch (MillraceException e) {
      fenced |= e.code() == ErrorCode.PRODUCER_FENCED;
      throw e;
    }
  }

  /** Returns whether the coordinator has reported a newer producer. */
  boolean isFenced() {
    return fenced;
  }

  synchronized void checkOpen() {
    if (closed) {
      throw context.closedError("producer");
    }
  }

  /** Aborts an open transaction, and waits for that or for an END that is already in flight. */
  void close(long timeoutMillis) {
    CompletableFuture<?> last;
    synchronized (this) {
      last = open ? end(false, config.requestTimeout().toMillis()) : ending;
      closed = true;
    }
    try {
      last.get(timeoutMillis, TimeUnit.MILLISECONDS);
    } catch (ExecutionException | TimeoutException e) {
      LOG.info(
          "Closing {} without having ended its last transaction: {}",
          current.getId(),
          e.toString());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
