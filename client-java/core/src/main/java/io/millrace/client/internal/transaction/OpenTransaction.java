package io.millrace.client.internal.transaction;

import io.millrace.client.consumer.Consumer;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.group.TransactionAcks;
import io.millrace.client.internal.produce.ProducerImpl;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.Futures;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.client.producer.Transaction;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.TransactionRef;
import java.time.Duration;
import java.util.Collection;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.atomic.AtomicLong;

/** Implements {@link Transaction}. It belongs to the thread that runs the body. */
final class OpenTransaction<K, V> implements Transaction<K, V> {

  private final ClientContext context;
  private final ProducerImpl<K, V> producer;
  private final TransactionRef ref;
  private final Duration timeout;
  private final Thread owner = Thread.currentThread();
  private final Map<Object, TransactionAcks> acks = new LinkedHashMap<>();

  /** The unfinished sends, plus one until {@link #prepare} is called. */
  private final AtomicLong unfinished = new AtomicLong(1);

  /** Completes when all records are stored, and fails as soon as any operation does. */
  private final CompletableFuture<Void> stored = new CompletableFuture<>();

  private boolean sealed;
  private boolean empty = true;

  /**
   * @param timeout limits the staging of offsets
   */
  OpenTransaction(
      ClientContext context, ProducerImpl<K, V> producer, TransactionRef ref, Duration timeout) {
    this.context = context;
    this.producer = producer;
    this.ref = ref;
    this.timeout = timeout;
  }

  @Override
  public CompletableFuture<RecordMetadata> send(ProducerRecord<? super K, V> record) {
    // The application gets its own future, so that it cannot hide a failure by completing it.
    CompletableFuture<RecordMetadata> result = context.callbacks().newFuture();
    perform(
        () -> {
          empty = false;
          unfinished.incrementAndGet();
          producer.send(record).whenComplete((ack, error) -> onSent(result, ack, error));
        });
    return result;
  }

  private void onSent(
      CompletableFuture<RecordMetadata> result, RecordMetadata ack, Throwable error) {
    if (error == null) {
      result.complete(ack);
      finishOne();
    } else {
      result.completeExceptionally(error); // First, so that the abort finds the send that failed.
      stored.completeExceptionally(error);
    }
  }

  private void finishOne() {
    if (unfinished.decrementAndGet() == 0) {
      stored.complete(null);
    }
  }

  @Override
  public void ack(Consumer<?, ?> consumer, Collection<? extends ConsumerRecord<?, ?>> records) {
    perform(
        () -> {
          if (!(Checks.notNull("consumer", consumer) instanceof TransactionAcks.Source member)) {
            throw new IllegalArgumentException(
                "pass the consumer that the client returned, not a wrapper");
          }
          TransactionAcks ofConsumer =
              acks.computeIfAbsent(consumer, c -> member.newTransactionAcks());
          empty &= Checks.notNull("records", records).isEmpty();
          ofConsumer.add(records);
        });
  }

  /** Acknowledges the records that a transactional handler's {@code Committer} has collected. */
  void ack(TransactionAcks collected) {
    acks.put(collected, collected);
    empty &= collected.isEmpty();
  }

  /** Runs an operation. If it throws, the transaction must not commit without it. */
  private void perform(Runnable operation) {
    try {
      if (Thread.currentThread() != owner || sealed) {
        throw new IllegalStateException(
            "a transaction may be used only by the thread that runs its body, until that returns");
      }
      operation.run();
    } catch (RuntimeException | Error e) {
      stored.completeExceptionally(e);
      throw e;
    }
  }

  /** Rejects further operations. */
  void seal() {
    sealed = true;
  }

  /** Returns true if the body has neither sent nor acknowledged a record. */
  boolean isEmpty() {
    return empty;
  }

  Collection<TransactionAcks> acks() {
    return acks.values();
  }

  /** Waits until all records are stored and all offsets are staged, or throws the first failure. */
  void prepare() {
    producer.startFlush();
    finishOne();
    Futures.await(stored);
    Deadline deadline = Deadline.after(timeout.toMillis());
    acks().forEach(each -> each.stage(ref, deadline));
    if (!empty && Thread.currentThread().isInterrupted()) {
      throw interrupted(); // A commit could not wait for its outcome.
    }
  }

  private static MillraceException interrupted() {
    return new MillraceException(ErrorCode.INTERRUPTED, "the transaction's thread was interrupted");
  }
}
