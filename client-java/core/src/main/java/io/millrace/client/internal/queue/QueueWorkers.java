package io.millrace.client.internal.queue;

import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.group.SessionLock;
import io.millrace.client.internal.handle.Attempt;
import io.millrace.client.internal.handle.Failure;
import io.millrace.client.internal.handle.Handler;
import io.millrace.client.internal.handle.RecordDecoder;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.HandlerCall;
import io.millrace.client.internal.util.StagedClose;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.queue.QueueConsumerConfig;
import io.millrace.client.queue.QueueRecord;
import io.millrace.client.queue.QueueSubscription;
import io.millrace.common.MillraceException;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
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
  private static final int MAX_PREFETCH = 100_000;

  private final ClientContext context;
  private final RecordDecoder<K, V> decoder;
  private final int batchSize;
  private final QueueConsumerConfig config;
  private final Handler<QueueRecord<K, V>> handler;
  private final Consumer<StagedClose> onClose;
  private final QueueSession session;
  private final List<Thread> threads = new ArrayList<>();
  private final AtomicInteger liveThreads;
  private final SessionLock lock = new SessionLock();
  private final Condition callEnded = lock.newCondition();

  /** One attempt for each busy worker. Guarded by the lock. */
  private final Set<QueueAttempt> attempts = new HashSet<>();

  private final CountDownLatch terminated = new CountDownLatch(1);
  private volatile boolean interrupted;

  private final class QueueAttempt extends Attempt<Delivery, QueueRecord<K, V>> {

    QueueAttempt(List<Delivery> deliveries) {
      super(deliveries, handler, config.classifier(), session.log);
    }

    /**
     * Skips a job whose lease has ended while it waited, as in an executor. Another consumer may
     * have done it since, and the next job with its key too, so running it now would break key
     * order.
     */
    @Override
    protected List<Delivery> runnable(List<Delivery> part) {
      return session.stillHeld(part);
    }

    @Override
    protected boolean maySplit() {
      return session.isAtFullSpeed();
    }

    @Override
    protected QueueRecord<K, V> decode(Delivery delivery) throws IOException {
      return new LeasedRecord<>(session, delivery, decoder.decode(delivery.record));
    }

    @Override
    protected void succeeded(List<Delivery> part) {
      session.settleByDefault(part, Settler.ACK);
    }

    @Override
    protected void failed(Delivery delivery, Failure failure) {
      if (!interrupted) {
        session.settleFailed(delivery, failure);
      }
    }
  }

  public QueueWorkers(
      ClientContext context,
      RunningJobs jobs,
      QueueConsumerConfig config,
      RecordDecoder<K, V> decoder,
      Handler<QueueRecord<K, V>> handler,
      Consumer<StagedClose> onClose) {
    this.context = context;
    this.decoder = decoder;
    this.handler = handler;
    this.onClose = onClose;
    this.config = Checks.notNull("config", config);
    int threadCount = handler.blocks() && config.executor().isEmpty() ? config.workers() : 1;
    this.liveThreads = new AtomicInteger(threadCount);
    int wanted = handler.takesBatches() ? config.batchSize() : 1;
    int prefetch = config.prefetch().orElse(Math.min(MAX_PREFETCH, 2 * wanted * config.workers()));
    this.batchSize = Math.min(wanted, prefetch);
    this.session =
        new QueueSession(
            context, jobs, config, prefetch, config.maxLeaseExtension(), handler.takesBatches());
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
      if (handler.takesBatches()) {
        start(session.take(batchSize, Ticks.NEVER));
      } else {
        session
            .take(threads.size() == 1 ? free : 1, Ticks.NEVER)
            .forEach(job -> start(List.of(job)));
      }
      Thread.interrupted(); // An interrupt aimed at one record must not fail the next one.
    }
    onThreadExit();
  }

  /** Waits until at least so many workers have no call, and returns how many have none. */
  private int awaitFreeWorkers(int count) {
    return lock.get(
        () -> {
          while (config.workers() - attempts.size() < count) {
            callEnded.awaitUninterruptibly();
          }
          return config.workers() - attempts.size();
        });
  }

  private void start(List<Delivery> deliveries) {
    if (session.isClosing()) { // The close began after the records were taken.
      session.settleByDefault(deliveries, Settler.RELEASE);
      return;
    }
    var attempt = new QueueAttempt(deliveries);
    lock.run(() -> attempts.add(attempt));
    attempt.call.result().thenAccept(thrown -> finish(attempt, thrown));
    if (interrupted) {
      attempt.call.cancel(false); // The close may have missed this call.
    }
    try {
      attempt.call.start(config.executor().orElse(Runnable::run), session::warn);
    } catch (RejectedExecutionException e) {
      session.fail(e);
      freeWorker(attempt);
    }
  }

  /** May run on one of the application's threads, which would not report a fatal error. */
  private void finish(QueueAttempt attempt, Throwable thrown) {
    try {
      attempt.finish(thrown);
    } catch (RuntimeException | Error e) {
      // A record that causes an Error must use up its attempts. But any record of a batch may be
      // the cause, and the job of any worker may have filled the heap.
      boolean counted = attempt.records.size() == 1 && !(e instanceof OutOfMemoryError);
      session.settleByDefault(attempt.records, counted ? Settler.RETRY : Settler.ABANDON);
      session.fail(e);
    } finally {
      freeWorker(attempt);
    }
  }

  /** Also gives back the records that have had no outcome. */
  private void freeWorker(QueueAttempt attempt) {
    session.settleByDefault(attempt.records, Settler.RELEASE);
    lock.run(
        () -> {
          attempts.remove(attempt);
          callEnded.signalAll();
        });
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
  public String queue() {
    return config.queue();
  }

  @Override
  public ConsumerStats stats() {
    return session.stats();
  }

  @Override
  public Optional<String> problem() {
    return session.problem().or(this::hungHandler);
  }

  private Optional<String> hungHandler() {
    return lock.get(
            () ->
                attempts.stream()
                    .flatMap(attempt -> attempt.records.stream())
                    .filter(job -> job.timedOut)
                    .findAny())
        .map(
            job ->
                "the handler of "
                    + job
                    + " has outlasted maxLeaseExtension, and still occupies a worker");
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
    return lock.get(() -> attempts.stream().map(attempt -> attempt.call).toList());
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
