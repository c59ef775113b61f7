package io.millrace.client.internal.transaction;

import io.millrace.client.errors.ProducerFencedException;
import io.millrace.client.errors.TransactionAbortedException;
import io.millrace.client.errors.TransactionUnknownException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.group.TransactionAcks;
import io.millrace.client.internal.produce.ProducerImpl;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.Transaction;
import io.millrace.client.producer.TransactionalProducer;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.protocol.message.TransactionRef;
import java.time.Duration;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;

/**
 * Implements {@link TransactionalProducer}. It decides each transaction's outcome and reports it.
 */
public final class TransactionalProducerImpl<K, V> implements TransactionalProducer<K, V> {

  private final ClientContext context;
  private final String name;
  private final ProducerConfig config;
  private final ProducerImpl<K, V> producer;
  private final Consumer<TransactionalProducer<K, V>> onClose;
  private final TransactionalId id;

  /** Held by the thread that runs a transaction. */
  private final ReentrantLock turn = new ReentrantLock(true);

  /**
   * @param producer an unused producer, which this one closes
   */
  public TransactionalProducerImpl(
      ClientContext context,
      String transactionalId,
      ProducerConfig config,
      ProducerImpl<K, V> producer,
      Consumer<TransactionalProducer<K, V>> onClose) {
    this.context = context;
    this.name = transactionalId;
    this.config = config;
    this.producer = producer;
    this.onClose = onClose;
    this.id = new TransactionalId(context, transactionalId, config);
  }

  @Override
  public void transact(Consumer<Transaction<K, V>> body) {
    Checks.notNull("body", body);
    runTransaction(body::accept);
  }

  /** See {@link ProducerImpl#failWhenFull}. */
  public void failWhenFull() {
    producer.failWhenFull();
  }

  /** Like {@link #transact(Consumer)}, and acknowledges these records. */
  public void transact(TransactionAcks acks, Consumer<Transaction<K, V>> body) {
    runTransaction(
        transaction -> {
          transaction.ack(acks);
          body.accept(transaction);
        });
  }

  private void runTransaction(Consumer<OpenTransaction<K, V>> body) {
    if (turn.isHeldByCurrentThread()) {
      throw new IllegalStateException("transactions cannot be nested");
    }
    if (context.callbacks().onCallbackThread()) {
      throw new IllegalStateException(
          "a callback cannot run a transaction, because its own thread completes the sends");
    }
    try {
      turn.lockInterruptibly();
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new TransactionAbortedException(
          name, new MillraceException(ErrorCode.INTERRUPTED, "interrupted before it began"));
    }
    try {
      OpenTransaction<K, V> transaction = begin();
      run(body, transaction);
      commit(transaction);
    } finally {
      turn.unlock();
    }
  }

  private OpenTransaction<K, V> begin() {
    id.checkOpen();
    TransactionRef ref;
    try {
      ref = id.begin();
    } catch (MillraceException e) {
      throw notDone(e);
    }
    producer.beginTransaction(ref);
    return new OpenTransaction<>(context, producer, ref, config.deliveryTimeout());
  }

  private void run(Consumer<OpenTransaction<K, V>> body, OpenTransaction<K, V> transaction) {
    boolean returned = false;
    try {
      body.accept(transaction);
      returned = true;
    } finally {
      transaction.seal();
      if (!returned) {
        abort(transaction);
      }
    }
  }

  private void commit(OpenTransaction<K, V> transaction) {
    try {
      transaction.prepare();
    } catch (RuntimeException e) {
      throw abortAfter(e, transaction);
    }
    if (transaction.isEmpty()) {
      id.endEmpty();
      return;
    }
    producer.endTransaction();
    try {
      id.commit();
    } catch (MillraceException e) {
      // The coordinator's word that it has aborted also settles the attempts without a response.
      boolean aborted =
          e.outcome() == Outcome.NOT_DONE || e.code() == ErrorCode.TRANSACTION_ABORTED;
      throw aborted ? abortAfter(e, transaction) : unknown(e, transaction);
    }
    transaction.acks().forEach(TransactionAcks::committed);
  }

  private void abort(OpenTransaction<K, V> transaction) {
    producer.endTransaction();
    transaction.acks().forEach(TransactionAcks::aborted);
    if (transaction.isEmpty() || id.isFenced()) {
      id.endEmpty();
    } else {
      id.abort();
    }
  }

  private MillraceException abortAfter(RuntimeException cause, OpenTransaction<K, V> transaction) {
    abort(transaction);
    MillraceException error = notDone(cause);
    if (error instanceof TransactionAbortedException aborted && aborted.willRedeliver()) {
      // The application cannot tell which of its records are stale, so it gets all of them again.
      transaction.acks().forEach(acks -> acks.reclaim(error));
    }
    return error;
  }

  private MillraceException notDone(RuntimeException cause) {
    return id.isFenced()
        ? new ProducerFencedException(name, Outcome.NOT_DONE, cause)
        : new TransactionAbortedException(name, cause);
  }

  private MillraceException unknown(MillraceException cause, OpenTransaction<K, V> transaction) {
    MillraceException error =
        id.isFenced()
            ? new ProducerFencedException(name, Outcome.UNKNOWN, cause)
            : new TransactionUnknownException(name, cause);
    transaction.acks().forEach(acks -> acks.reclaim(error));
    return error;
  }

  @Override
  public void close() {
    close(config.requestTimeout());
  }

  @Override
  public void close(Duration timeout) {
    id.close(Math.min(timeout.toMillis(), config.requestTimeout().toMillis()));
    producer.close(Duration.ZERO);
    onClose.accept(this);
  }
}
