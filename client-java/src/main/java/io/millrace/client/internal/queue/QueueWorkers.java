package io.millrace.client.internal.queue;

import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueHandler;
import io.millrace.client.queue.QueueMember;
import io.millrace.client.queue.QueueSubscription;
import io.millrace.client.serialization.Serde;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.Settlement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;

/**
 * Implements {@link QueueSubscription} with a fixed number of threads. They need no key queues,
 * because the leader of an ordered queue leases one record per key. The last worker to exit
 * completes the close.
 */
public final class QueueWorkers<K, V> implements QueueSubscription {

  private static final long THREAD_EXIT_MILLIS = 5_000;

  private final ClientContext context;
  private final Serde<K> keySerde;
  private final Serde<V> valueSerde;
  private final QueueHandler<K, V> handler;
  private final Consumer<QueueMember> onClose;
  private final QueueSession session;
  private final List<Thread> threads = new ArrayList<>();
  private final AtomicInteger running;
  private final CountDownLatch terminated = new CountDownLatch(1);
  private volatile boolean interrupted;

  public QueueWorkers(
      ClientContext context,
      RunningJobs jobs,
      QueueConsumerConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      QueueHandler<K, V> handler,
      Consumer<QueueMember> onClose) {
    this.context = context;
    this.keySerde = Checks.notNull("keySerde", keySerde);
    this.valueSerde = Checks.notNull("valueSerde", valueSerde);
    this.handler = Checks.notNull("handler", handler);
    this.onClose = onClose;
    this.running = new AtomicInteger(Checks.notNull("config", config).workers());
    this.session = new QueueSession(context, jobs, config, config.maxLeaseExtension());
    for (int i = 1; i <= config.workers(); i++) {
      Thread thread = new Thread(this::work, "millrace-" + config.queue() + "-worker-" + i);
      thread.setDaemon(true);
      thread.setUncaughtExceptionHandler(
          (failed, error) -> {
            session.fail(error);
            onWorkerExit();
          });
      threads.add(thread);
    }
    threads.forEach(Thread::start);
  }

  private void work() {
    while (!session.isClosing()) {
      session.take(1, Ticks.NEVER).forEach(this::process);
      Thread.interrupted(); // An interrupt aimed at one record must not fail the next one.
    }
    onWorkerExit();
  }

  private void process(Delivery delivery) {
    Settlement outcome = Settler.RETRY; // A record that causes an Error must use up its attempts.
    try {
      handler.handle(LeasedRecord.deserialize(session, delivery, keySerde, valueSerde));
      outcome = Settler.ACK;
    } catch (Exception e) {
      if (interrupted) {
        outcome = Settler.RELEASE;
      } else {
        session.settleFailed(delivery, e);
      }
    } catch (OutOfMemoryError e) {
      outcome = Settler.ABANDON; // The job of any worker may have filled the heap.
      throw e;
    } finally {
      session.settleByDefault(delivery, outcome);
    }
  }

  private void onWorkerExit() {
    if (running.decrementAndGet() == 0) {
      terminate(interrupted ? 0 : context.config().requestTimeoutMillis());
    }
  }

  private void terminate(long timeoutMillis) {
    session.finishClose(timeoutMillis);
    onClose.accept(this);
    terminated.countDown();
  }

  @Override
  public Optional<MillraceException> lastError() {
    return session.lastError();
  }

  @Override
  public void awaitTermination() throws InterruptedException {
    awaitTermination(Checks.FOREVER);
  }

  @Override
  public boolean awaitTermination(Duration timeout) throws InterruptedException {
    boolean done = terminated.await(Checks.millis("timeout", timeout, 0), TimeUnit.MILLISECONDS);
    session.checkNotFailed();
    return done;
  }

  @Override
  public void close(Duration timeout) {
    long timeoutMillis = Checks.millis("timeout", timeout, 0);
    session.beginClose();
    if (!threads.contains(Thread.currentThread()) && !awaitWorkers(timeoutMillis)) {
      interrupted = true;
      threads.forEach(Thread::interrupt);
      awaitWorkers(THREAD_EXIT_MILLIS);
      terminate(0);
    }
  }

  private boolean awaitWorkers(long millis) {
    try {
      return terminated.await(millis, TimeUnit.MILLISECONDS);
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      return false;
    }
  }
}
