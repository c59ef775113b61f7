package io.millrace.client.internal.produce;

import io.millrace.client.errors.BufferFullException;
import io.millrace.client.errors.RequestFailedException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.producer.Producer;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.producer.RecordMetadata;
import io.millrace.client.serialization.Serde;
import io.millrace.client.serialization.Serdes;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import io.millrace.protocol.batch.Codecs;
import io.millrace.protocol.message.TransactionRef;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;

/**
 * Implements {@link Producer}. {@link RecordAppender} adds records to batches on the caller's
 * thread, and the {@link Sender} thread sends them.
 */
public final class ProducerImpl<K, V> implements Producer<K, V> {

  /** How long close waits for the sender thread to exit. */
  private static final long STOP_MILLIS = 10_000;

  /** A send that has waited this long for space ends the linger of the batches that hold it. */
  private static final long END_LINGER_MILLIS = 100;

  /** How long a producer that is still open delays the exit of the JVM. */
  private static final long EXIT_FLUSH_MILLIS = 5000;

  private final ClientContext context;
  private final ProducerConfig config;
  private final MemoryBudget budget;
  private final Sender sender;
  private final Serde<K> keySerde;
  private final Serde<V> valueSerde;
  private final Consumer<Producer<K, V>> onClose;
  private final CountDownLatch closeDone = new CountDownLatch(1);
  private final AtomicBoolean closing = new AtomicBoolean();
  private final Thread exitHook;

  public ProducerImpl(
      ClientContext context,
      ProducerConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      String name,
      Consumer<Producer<K, V>> onClose) {
    this.context = context;
    this.config = Checks.notNull("config", config);
    this.keySerde = Checks.notNull("keySerde", keySerde);
    this.valueSerde = Checks.notNull("valueSerde", valueSerde);
    Codecs.requireAvailable(config.compression());
    this.onClose = onClose;
    this.budget = new MemoryBudget(config.bufferBytes(), context.callbacks());
    Map<String, TopicRoute> routes = new ConcurrentHashMap<>();
    this.sender = new Sender(context, config, budget, routes, name);

    sender.start();
    exitHook = new Thread(this::flushAtExit, name + "-exit");
    unlessExiting(() -> Runtime.getRuntime().addShutdownHook(exitHook));
  }

  /**
   * Only flushes, because the application's own hooks run at the same time and may still send or
   * close. It prints its report, because the logging framework may be gone, or never have existed.
   */
  @SuppressWarnings("SystemOut")
  private void flushAtExit() {
    try {
      awaitFlush(EXIT_FLUSH_MILLIS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    sender.failures.logCounts();
    if (budget.used() > 0) {
      System.err.printf(
          "millrace: the JVM is exiting, and about %d bytes of records for %s are unacknowledged and may be lost; close the client before the exit%n",
          budget.used(), sender.routes.keySet());
    }
  }

  private static void unlessExiting(Runnable changeHooks) {
    try {
      changeHooks.run();
    } catch (IllegalStateException exiting) {
      // The hooks have started, and the caller is probably one of them.
    }
  }

  @Override
  public CompletableFuture<RecordMetadata> send(ProducerRecord<? super K, V> record) {
    return send(record, TimeUnit.MILLISECONDS.convert(config.maxBlock()));
  }

  @SuppressWarnings("unchecked") // The key is a K or null; see ProducerRecord.
  private CompletableFuture<RecordMetadata> send(
      ProducerRecord<? super K, V> record, long maxBlockMillis) {
    Checks.notNull("record", record);
    ProducerRecord<byte[], byte[]> serialized = null;
    try {
      serialized = Serdes.serialize((ProducerRecord<K, V>) record, keySerde, valueSerde);
      return appendWithin(serialized, maxBlockMillis);
    } catch (RuntimeException e) {
      sender.failures.add(record.topic(), 1, e);
      if (serialized != null && e instanceof MillraceException) {
        return CompletableFuture.failedFuture(e);
      }
      throw e;
    }
  }

  @Override
  public CompletableFuture<RecordMetadata> trySend(ProducerRecord<? super K, V> record) {
    return send(record, 0);
  }

  private CompletableFuture<RecordMetadata> appendWithin(
      ProducerRecord<byte[], byte[]> record, long millis) {
    Deadline deadline = null; // Most sends need not read the clock.
    while (true) {
      long releases = budget.releases();
      try {
        return append(record);
      } catch (BufferFullException e) {
        deadline = deadline == null ? Deadline.after(millis) : deadline;
        if (deadline.remainingMillis() == 0) {
          throw e;
        }
        awaitRelease(releases, deadline);
      }
    }
  }

  private void awaitRelease(long seen, Deadline deadline) {
    try {
      if (!budget.awaitRelease(seen, Math.min(END_LINGER_MILLIS, deadline.remainingMillis()))) {
        sender.endLinger();
        budget.awaitRelease(seen, deadline.remainingMillis());
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new RequestFailedException(
          ErrorCode.INTERRUPTED, "interrupted while waiting for buffer space", Outcome.NOT_DONE, e);
    }
  }

  private CompletableFuture<RecordMetadata> append(ProducerRecord<byte[], byte[]> record) {
    if (closing.get()) {
      throw sender.closedError();
    }
    CompletableFuture<RecordMetadata> future = context.callbacks().newFuture();
    try {
      sender.appender.append(record, future);
    } catch (Error e) {
      context.fatal(e); // The open batch may be half written.
      throw e;
    }
    return future;
  }

  @Override
  public void flush() {
    try {
      awaitFlush(Long.MAX_VALUE);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
    sender.failures.onFlush();
  }

  /** Sends the buffered records without lingering, and does not wait for them. */
  public void startFlush() {
    sender.flush();
  }

  /** Has records fail at a full partition or disk, for a caller that can send others meanwhile. */
  public void failWhenFull() {
    sender.failsWhenFull = true;
  }

  /** Makes later records part of a transaction. The caller must not send outside of one. */
  public void beginTransaction(TransactionRef transaction) {
    sender.beginTransaction(transaction);
  }

  /** Fails the records that are still unacknowledged. No send may run concurrently. */
  public void endTransaction() {
    sender.endTransaction(
        new MillraceException(ErrorCode.TRANSACTION_ABORTED, "the record's transaction aborted"));
  }

  /** Returns false on timeout. */
  private boolean awaitFlush(long millis) throws InterruptedException {
    CountDownLatch completed = sender.flush();
    // Wait in slices: a sender that is exiting completes all records but may miss this request.
    long left = millis;
    while (!sender.isFinished() && left > 0) {
      long slice = Math.min(left, 100);
      if (completed.await(slice, TimeUnit.MILLISECONDS)) {
        break;
      }
      left -= slice;
    }
    if (completed.getCount() > 0 && !sender.isFinished()) {
      return false;
    }
    if (!context.callbacks().onCallbackThread()) {
      CountDownLatch callbacksRan = new CountDownLatch(1);
      context.callbacks().execute(callbacksRan::countDown);
      return callbacksRan.await(Math.max(1, left), TimeUnit.MILLISECONDS);
    }
    return true;
  }

  @Override
  public void close() {
    close(config.deliveryTimeout().plus(config.requestTimeout()));
  }

  @Override
  public void close(Duration timeout) {
    long timeoutMillis = Checks.millis("timeout", timeout, 0);
    if (!closing.compareAndSet(false, true)) {
      context.awaitOtherClose(closeDone, timeoutMillis);
      return;
    }

    budget.wakeWaiters();
    boolean interrupted = false;
    try {
      awaitFlush(timeoutMillis);
    } catch (InterruptedException e) {
      interrupted = true;
    }
    sender.stop();
    try {
      sender.join(STOP_MILLIS);
    } catch (InterruptedException e) {
      interrupted = true;
    }
    sender.failures.logCounts();
    unlessExiting(() -> Runtime.getRuntime().removeShutdownHook(exitHook));
    closeDone.countDown();
    onClose.accept(this);
    if (interrupted) {
      Thread.currentThread().interrupt();
    }
  }
}
