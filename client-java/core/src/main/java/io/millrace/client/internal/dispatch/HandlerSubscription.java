package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.MemberNotes;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.handle.Failure;
import io.millrace.client.internal.handle.Handler;
import io.millrace.client.internal.handle.RecordDecoder;
import io.millrace.client.internal.handle.Stall;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.HandlerCall;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.Ticks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Condition;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements {@link Subscription} with one thread that queues fetched records and a fixed number of
 * workers that call the handler.
 *
 * <p>A record or a batch occupies a worker from {@link #startNext} to {@link #freeWorker}, wherever
 * it runs. If the handler blocks one of this class's threads, there is a thread for each worker.
 * Otherwise, a single thread starts all calls, and each is finished by the thread on which it ends.
 *
 * <p>State is guarded by the session lock. Serdes, the handler and the failure classifier run
 * without it. Their exceptions go to the failure policy, and anything else that a thread throws is
 * fatal.
 */
public final class HandlerSubscription<K, V> extends AbstractGroupMember<K, V>
    implements Subscription {

  private static final Logger LOG = LoggerFactory.getLogger(HandlerSubscription.class);

  /** While all workers are busy, intake is batched to avoid a wakeup and a fetch per record. */
  private static final long LINGER_NANOS = TimeUnit.MILLISECONDS.toNanos(2);

  private static final long FETCH_WAIT_NANOS = TimeUnit.SECONDS.toNanos(1);
  private static final long SLOW_HANDLER_NANOS = TimeUnit.SECONDS.toNanos(1);
  private static final long TIMEOUT_CHECK_NANOS = TimeUnit.MILLISECONDS.toNanos(100);
  private static final long THREAD_EXIT_MILLIS = 5_000;

  private final Handler<ConsumerRecord<K, V>> handler;
  private final int batchSize;
  private final long batchWaitNanos;
  private final Executor executor;
  private final Executor callbacks;
  private final RateLimitedLog executorLog;
  private final List<Thread> threads = new ArrayList<>();
  private final Set<WorkerAttempt> running = new LinkedHashSet<>();
  private final Condition workAvailable = lock.newCondition();
  private final Condition workerIdle = lock.newCondition();
  private final AtomicBoolean interrupted = new AtomicBoolean();
  private final CountDownLatch terminated = new CountDownLatch(1);
  private int idleWorkers;
  private boolean leftOnTimeout;

  /** Null unless the application has paused the subscription. */
  private @Nullable Stall pause;

  private final class WorkerAttempt extends GroupAttempt {
    boolean timeoutLogged;

    WorkerAttempt(List<Task> batch) {
      super(batch, handler);
    }

    @Override
    protected void succeeded(List<Task> part) {
      List<PendingRecord> pending = new ArrayList<>(part.size());
      part.forEach(task -> pending.add(task.pending));
      lock.run(
          () -> {
            scheduler.succeeded(part);
            if (part.size() < records.size()) {
              onTaskReady(); // This worker is still busy with the rest of the batch.
            }
            session.counters().handled += part.size();
            if (config.ackMode() == AckMode.MANUAL) {
              pending.forEach(PendingRecord::releaseContents);
            } else {
              session.acknowledge(pending);
            }
          });
    }

    @Override
    protected void failed(Task task, Failure failure) {
      lock.run(() -> scheduler.failed(task, failure, true));
    }

    @Override
    public String toString() {
      return records.get(0) + (records.size() == 1 ? "" : " in a batch of " + records.size());
    }
  }

  public HandlerSubscription(
      ClientContext context,
      ConsumerConfig config,
      RecordDecoder<K, V> decoder,
      FailurePublisher publisher,
      Handler<ConsumerRecord<K, V>> handler) {
    super(context, config, decoder, publisher, handler.takesBatches() ? config.batchSize() : 1);
    this.batchSize =
        handler.takesBatches()
            ? Math.min(config.batchSize(), session.fetcher().prefetchRecords())
            : 1;
    this.batchWaitNanos = handler.takesBatches() ? config.batchWait().toNanos() : 0;
    this.handler = handler;
    this.executor = config.executor().orElse(Runnable::run);
    this.callbacks = context.callbacks();
    this.executorLog = new RateLimitedLog(LOG, config.group(), Runnable::run);
    threads.add(newThread("intake", this::runIntake));
    int workerThreads = handler.blocks() && config.executor().isEmpty() ? config.workers() : 1;
    for (int i = 1; i <= workerThreads; i++) {
      threads.add(newThread("worker-" + i, this::runWorker));
    }
  }

  @Override
  public void start(Runnable onStopped) {
    super.start(onStopped);
    try {
      threads.forEach(Thread::start);
    } catch (OutOfMemoryError e) {
      lock.run(() -> session.fail(e)); // The caller gets no subscription that it could close.
      throw e;
    }
    if (!config.handlerTimeout().isZero()) {
      lock.run(this::checkTimeouts);
    }
  }

  private Thread newThread(String role, Runnable body) {
    Thread thread = new Thread(body, "millrace-" + config.group() + "-" + role);
    thread.setDaemon(true);
    thread.setUncaughtExceptionHandler((failed, error) -> lock.run(() -> session.fail(error)));
    return thread;
  }

  private void runIntake() {
    while (!lock.get(session::isStopped)) {
      lock.run(this::lingerWhileBusy);
      try {
        session.fetcher().await(FETCH_WAIT_NANOS);
        session.takeRecords(Integer.MAX_VALUE);
      } catch (InterruptedException e) {
        LOG.debug("Group {}: the intake thread was interrupted", config.group());
      }
    }
  }

  private void lingerWhileBusy() {
    if (idleWorkers == 0) {
      lock.await(workerIdle, Ticks.now() + LINGER_NANOS);
    }
  }

  @Override
  public void enqueue(List<PendingRecord> records) {
    long now = Ticks.now();
    records.forEach(record -> scheduler.add(record, now));
    for (int i = 0; i < Math.min(records.size(), idleWorkers); i++) {
      workAvailable.signal();
    }
  }

  @Override
  public List<PendingRecord> withdraw(AssignedPartition partition) {
    return scheduler.withdraw(partition);
  }

  @Override
  void onTaskReady() {
    workAvailable.signal();
  }

  @Override
  boolean isPaused() {
    return pause != null;
  }

  private void runWorker() {
    while (!lock.get(session::isStopped)) {
      WorkerAttempt attempt = lock.get(this::startNextOrWait);
      while (attempt != null) {
        attempt = process(attempt);
      }
    }
  }

  /** Returns an attempt, or waits until there may be one and returns null. */
  private @Nullable WorkerAttempt startNextOrWait() {
    WorkerAttempt attempt = startNext();
    if (attempt == null && !session.isStopped() && !mayStart()) {
      lock.await(workAvailable, Ticks.NEVER);
    } else if (attempt == null && !session.isStopped()) {
      idleWorkers++;
      session.fetcher().setWorkersBusy(false);
      workerIdle.signal();
      lock.await(workAvailable, scheduler.nextDueNanos(batchSize, batchWaitNanos));
      idleWorkers--;
      session.fetcher().setWorkersBusy(idleWorkers == 0);
      attempt = startNext();
    }
    return attempt;
  }

  private boolean mayStart() {
    return pause == null && running.size() < config.workers();
  }

  private @Nullable WorkerAttempt startNext() {
    Thread.interrupted(); // An interrupt aimed at the previous record must not fail the next one.
    List<Task> batch =
        session.isStopped() || !mayStart() ? List.of() : scheduler.next(batchSize, batchWaitNanos);
    if (batch.isEmpty()) {
      return null;
    }
    var attempt = new WorkerAttempt(batch);
    running.add(attempt);
    if (scheduler.hasQueuedTasks()) {
      workAvailable.signal(); // This worker may have been the only one timing the next retry.
    }
    return attempt;
  }

  /** Runs an attempt and returns the next one, or null. */
  private WorkerAttempt process(WorkerAttempt attempt) {
    CompletableFuture<Throwable> result = attempt.call.result();
    attempt.call.start(executor, executorLog::warn);
    if (!result.isDone()) {
      result.thenAccept(thrown -> finishLater(attempt, thrown));
      return lock.get(this::startNext);
    }
    attempt.finish(result.join());
    return lock.get(
        () -> {
          freeWorker(attempt);
          return startNext();
        });
  }

  /** Runs on one of the application's threads, which would not report a fatal error. */
  private void finishLater(WorkerAttempt attempt, Throwable thrown) {
    try {
      attempt.finish(thrown);
      lock.run(
          () -> {
            freeWorker(attempt);
            workAvailable.signal();
          });
    } catch (RuntimeException | Error e) {
      lock.run(() -> session.fail(e));
    }
  }

  private void freeWorker(WorkerAttempt attempt) {
    running.remove(attempt);
    attempt.end();
  }

  @Override
  public void commit(Duration timeout) {
    long timeoutMillis = Checks.millis("timeout", timeout, 0);
    lock.run(session::checkOpen);
    session.commit(timeoutMillis);
  }

  @Override
  public void pause() {
    lock.run(() -> pause = new Stall(Ticks.now(), "paused by the application"));
  }

  @Override
  public void resume() {
    lock.run(
        () -> {
          pause = null;
          workAvailable.signalAll();
        });
  }

  /** Logs timed-out handlers and, if configured, stays out of the group until they return. */
  private void checkTimeouts() {
    if (session.isClosing()) {
      return;
    }
    List<WorkerAttempt> timedOut = runningLongerThan(config.handlerTimeout().toNanos());
    for (WorkerAttempt attempt : timedOut) {
      if (!attempt.timeoutLogged) {
        attempt.timeoutLogged = true;
        LOG.warn("Group {}: handler timeout exceeded: {}", config.group(), describe(attempt));
      }
    }
    if (!timedOut.isEmpty() && config.leaveOnHandlerTimeout() && !leftOnTimeout) {
      leftOnTimeout = true;
      session.leaveGroup();
      List<HandlerCall> calls = timedOut.stream().map(attempt -> attempt.call).toList();
      callbacks.execute(() -> calls.forEach(call -> call.cancel(true)));
    } else if (timedOut.isEmpty() && leftOnTimeout) {
      leftOnTimeout = false;
      LOG.info("Group {}: rejoining because the timed-out handlers have returned", config.group());
      session.joinGroup();
    }
    session.schedule(this::checkTimeouts, TIMEOUT_CHECK_NANOS);
  }

  private List<WorkerAttempt> runningLongerThan(long nanos) {
    long now = Ticks.now();
    return running.stream().filter(attempt -> now - attempt.startedNanos >= nanos).toList();
  }

  private String describe(WorkerAttempt attempt) {
    long millis = TimeUnit.NANOSECONDS.toMillis(Ticks.now() - attempt.startedNanos);
    return "handling " + attempt + " for " + millis + " ms";
  }

  @Override
  Stream<Stall> stalls() {
    return Stream.concat(super.stalls(), Stream.ofNullable(pause));
  }

  @Override
  public void addNotes(MemberNotes notes) {
    super.addNotes(notes);
    for (WorkerAttempt attempt : runningLongerThan(SLOW_HANDLER_NANOS)) {
      notes.add(attempt.records.get(0).pending, attempt.startedNanos, "handling " + attempt);
    }
  }

  @Override
  List<String> healthLines() {
    List<String> lines = super.healthLines();
    for (WorkerAttempt attempt : running) {
      if (attempt.timeoutLogged || Ticks.now() - attempt.startedNanos >= SLOW_HANDLER_NANOS) {
        lines.add(describe(attempt));
      }
    }
    return lines;
  }

  @Override
  public void awaitTermination() throws InterruptedException {
    terminated.await();
    lock.run(session::checkNotFailed);
  }

  @Override
  public boolean awaitTermination(Duration timeout) throws InterruptedException {
    boolean done = terminated.await(Checks.millis("timeout", timeout, 0), TimeUnit.MILLISECONDS);
    lock.run(session::checkNotFailed);
    return done;
  }

  @Override
  public void beginClose() {
    lock.run(session::beginClose);
  }

  @Override
  public void drain(long timeoutMillis) {
    if (!isInHandler()) {
      session.drain(timeoutMillis);
    }
  }

  @Override
  public void close(Duration timeout) {
    long timeoutMillis = Checks.millis("timeout", timeout, 0);
    beginClose();
    if (isInHandler()) {
      // A handler cannot wait for itself.
      newThread("close", () -> close(timeout)).start();
      return;
    }
    session.finishClose(timeoutMillis);
    releaseResources();
    awaitHandlers();
  }

  private boolean isInHandler() {
    return threads.contains(Thread.currentThread())
        || runningCalls().stream().anyMatch(HandlerCall::isOnCurrentThread);
  }

  private List<HandlerCall> runningCalls() {
    return lock.get(() -> running.stream().map(attempt -> attempt.call).toList());
  }

  @Override
  void releaseResources() {
    // A second interrupt would disturb a handler that is cleaning up after the first.
    if (!interrupted.getAndSet(true)) {
      threads.forEach(Thread::interrupt);
      runningCalls().forEach(call -> call.cancel(config.executor().isPresent()));
    }
    super.releaseResources();
    terminated.countDown();
  }

  private void awaitHandlers() {
    Deadline deadline = Deadline.after(THREAD_EXIT_MILLIS);
    try {
      for (Thread thread : threads) {
        TimeUnit.MILLISECONDS.timedJoin(thread, deadline.remainingMillis());
        if (thread.isAlive()) {
          LOG.warn("{} ignored an interrupt and is still running after close", thread.getName());
        }
      }
      for (HandlerCall call : runningCalls()) {
        call.result().get(deadline.remainingMillis(), TimeUnit.MILLISECONDS);
      }
    } catch (ExecutionException | TimeoutException e) {
      LOG.warn("Group {}: a handler is still running after close", config.group());
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
