package io.millrace.client.internal.queue;

import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.group.SessionLock;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.HandlerCall;
import io.millrace.client.internal.util.StagedClose;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.queue.AsyncQueueHandler;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueSubscription;
import io.millrace.client.serialization.Serde;
import io.millrace.common.MillraceException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Condition;
import java.util.function.Consumer;

/**
 * Implements {@link QueueSubscription} with a fixed number of workers. They need no key queues,
 * because the leader of an ordered queue leases one record per key.
 *
 * <p>If the handler blocks one of this class's threads, there is a thread for each worker.
 * Otherwise, a single thread takes a record for each free worker and starts its call. The last
 * thread to exit waits for the calls and completes the close.
 */
public final class QueueWorkers<K, V> implements QueueSubscription, StagedClose {

  private static final long THREAD_EXIT_MILLIS = 5_000;

  private final ClientContext context;
  private final Serde<K> keySerde;
  private final Serde<V> valueSerde;
  private final QueueConsumerConfig config;
  private final AsyncQueueHandler<K, V> handler;
  private final Consumer<StagedClose> onClose;
  private final QueueSession session;
  private final List<Thread> threads = new ArrayList<>();
  private final AtomicInteger liveThreads;
  private final SessionLock lock = new SessionLock();
  private final Condition callEnded = lock.newCondition();

  /** One call for each busy worker. Guarded by the lock. */
  private final Set<HandlerCall> calls = new HashSet<>();

  private final CountDownLatch terminated = new CountDownLatch(1);
  private volatile boolean interrupted;

  /**
   * @param blocks whether the handler does its work before it returns
   */
  public QueueWorkers(
      ClientContext context,
      RunningJobs jobs,
      QueueConsumerConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      AsyncQueueHandler<K, V> handler,
      boolean blocks,
      Consumer<StagedClose> onClose) {
    this.context = context;
    this.keySerde = Checks.notNull("keySerde", keySerde);
    this.valueSerde = Checks.notNull("valueSerde", valueSerde);
    this.handler = handler;
    this.onClose = onClose;
    this.config = Checks.notNull("config", config);
    int threadCount = blocks && config.executor().isEmpty() ? config.workers() : 1;
    this.liveThreads = new AtomicInteger(threadCount);
    this.session = new QueueSession(context, jobs, config, config.maxLeaseExtension());
    for (int i = 1; i <= threadCount; i++) {
      Thread thread = new Thread(this::work, "millrace-" + config.queue() + "-worker-" + i);
      thread.setDaemon(true);
      thread.setUncaughtExceptionHandler(
          (failed, error) -> {
            session.fail(error);
            onThreadExit();
          });
      threads.add(thread);
    }
    threads.forEach(Thread::start);
  }

  private void work() {
    while (!session.isClosing()) {
      int free = awaitFreeWorkers(1);
      session.take(threads.size() == 1 ? free : 1, Ticks.NEVER).forEach(this::start);
      Thread.interrupted(); // An interrupt aimed at one record must not fail the next one.
    }
    onThreadExit();
  }

  /** Waits until at least so many workers have no call, and returns how many have none. */
  private int awaitFreeWorkers(int count) {
    return lock.get(
        () -> {
          while (config.workers() - calls.size() < count) {
            callEnded.awaitUninterruptibly();
          }
          return config.workers() - calls.size();
        });
  }

  private void start(Delivery delivery) {
    if (session.isClosing()) { // The close began while an earlier record of this batch started.
      session.settleByDefault(delivery, Settler.RELEASE);
      return;
    }
    var call = new HandlerCall(() -> callHandler(delivery));
    lock.run(() -> calls.add(call));
    call.result().thenAccept(thrown -> finish(call, delivery, thrown));
    if (interrupted) {
      call.cancel(false); // The close may have missed this call.
    }
    try {
      call.start(config.executor().orElse(Runnable::run), session::warn);
    } catch (RejectedExecutionException e) {
      session.fail(e);
      session.settleByDefault(delivery, Settler.RELEASE);
      freeWorker(call);
    }
  }

  /**
   * Skips a job whose lease has ended while it waited in the executor. Another consumer may have
   * done it since, and the next job with its key too, so running it now would break key order.
   */
  private CompletionStage<?> callHandler(Delivery delivery) throws Exception {
    if (Ticks.now() >= delivery.expiresNanos) {
      session.settleByDefault(delivery, Settler.RELEASE);
      return HandlerCall.DONE;
    }
    return handler.handle(LeasedRecord.deserialize(session, delivery, keySerde, valueSerde));
  }

  /** May run on one of the application's threads, which would not report a fatal error. */
  private void finish(HandlerCall call, Delivery delivery, Throwable thrown) {
    try {
      settle(delivery, thrown);
    } catch (RuntimeException | Error e) {
      session.fail(e);
    } finally {
      freeWorker(call);
    }
  }

  private void freeWorker(HandlerCall call) {
    lock.run(
        () -> {
          calls.remove(call);
          callEnded.signalAll();
        });
  }

  private void settle(Delivery delivery, Throwable thrown) {
    if (thrown == null) {
      session.settleByDefault(delivery, Settler.ACK);
    } else if (!(thrown instanceof Exception exception)) {
      // A record that causes an Error must use up its attempts. But the job of any worker may have
      // filled the heap.
      boolean blameless = thrown instanceof OutOfMemoryError;
      session.settleByDefault(delivery, blameless ? Settler.ABANDON : Settler.RETRY);
      session.fail(thrown);
    } else if (interrupted) {
      session.settleByDefault(delivery, Settler.RELEASE);
    } else {
      try {
        session.settleFailed(delivery, exception);
      } finally {
        session.settleByDefault(delivery, Settler.RETRY); // Describing the exception may throw.
      }
    }
  }

  private void onThreadExit() {
    if (liveThreads.decrementAndGet() == 0) {
      awaitFreeWorkers(config.workers());
      terminate(interrupted ? 0 : context.config().requestTimeoutMillis());
    }
  }

  private void terminate(long timeoutMillis) {
    session.finishClose(timeoutMillis);
    onClose.accept(this);
    terminated.countDown();
  }

  @Override
  public void pause() {
    session.pause();
  }

  @Override
  public void resume() {
    session.resume();
  }

  @Override
  public Optional<String> problem() {
    return lastError().map(MillraceException::getMessage);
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
  public void beginClose() {
    session.beginClose();
  }

  @Override
  public void drain(long timeoutMillis) {
    if (!interrupted && !isInHandler() && !awaitWorkers(timeoutMillis)) {
      interrupted = true;
      threads.forEach(Thread::interrupt);
      runningCalls().forEach(call -> call.cancel(config.executor().isPresent()));
    }
  }

  @Override
  public void close(Duration timeout) {
    long timeoutMillis = Checks.millis("timeout", timeout, 0);
    beginClose();
    drain(timeoutMillis);
    if (interrupted && !isInHandler()) {
      awaitWorkers(THREAD_EXIT_MILLIS);
      terminate(0);
    }
  }

  private boolean isInHandler() {
    return threads.contains(Thread.currentThread())
        || runningCalls().stream().anyMatch(HandlerCall::isOnCurrentThread);
  }

  private List<HandlerCall> runningCalls() {
    return lock.get(() -> List.copyOf(calls));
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
