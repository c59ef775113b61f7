package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.AsyncRecordHandler;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.errors.PostponedException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.dispatch.TaskScheduler.Failure;
import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.MemberNotes;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.HandlerCall;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.serialization.Serde;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Condition;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements {@link Subscription} with one thread that queues fetched records and a fixed number of
 * workers that call the handler.
 *
 * <p>A task occupies a worker from {@link #startNext} to {@link #finish}, wherever it runs. If the
 * handler blocks one of this class's threads, there is a thread for each worker. Otherwise, a
 * single thread starts all calls, and each is finished by the thread on which it ends.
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

  private final AsyncRecordHandler<K, V> handler;
  private final Executor executor;
  private final Executor callbacks;
  private final RateLimitedLog executorLog;
  private final TaskScheduler scheduler;
  private final List<Thread> threads = new ArrayList<>();
  private final Set<Task> running = new LinkedHashSet<>();
  private final Condition workAvailable = lock.newCondition();
  private final Condition workerIdle = lock.newCondition();
  private final AtomicBoolean interrupted = new AtomicBoolean();
  private final CountDownLatch terminated = new CountDownLatch(1);
  private int idleWorkers;
  private boolean leftOnTimeout;

  /** Null unless the application has paused the subscription. */
  private Stall pause;

  /**
   * @param blocks whether the handler does its work before it returns
   */
  public HandlerSubscription(
      ClientContext context,
      ConsumerConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      FailurePublisher publisher,
      AsyncRecordHandler<K, V> handler,
      boolean blocks) {
    super(context, config, keySerde, valueSerde, publisher);
    this.handler = handler;
    this.executor = config.executor().orElse(Runnable::run);
    this.callbacks = context.callbacks();
    this.executorLog = new RateLimitedLog(LOG, config.group(), Runnable::run);
    this.scheduler = new TaskScheduler(session, finalActions, workAvailable::signal);
    threads.add(newThread("intake", this::runIntake));
    int workerThreads = blocks && config.executor().isEmpty() ? config.workers() : 1;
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
    records.forEach(scheduler::add);
    for (int i = 0; i < Math.min(records.size(), idleWorkers); i++) {
      workAvailable.signal();
    }
  }

  @Override
  public List<PendingRecord> withdraw(AssignedPartition partition) {
    return scheduler.withdraw(partition);
  }

  private void runWorker() {
    while (!lock.get(session::isStopped)) {
      Task task = lock.get(this::startNextOrWait);
      while (task != null) {
        task = process(task);
      }
    }
  }

  /** Returns a task, or waits until there may be one and returns null. */
  private Task startNextOrWait() {
    Task task = startNext();
    if (task == null && !session.isStopped() && !mayStart()) {
      lock.await(workAvailable, Ticks.NEVER);
    } else if (task == null && !session.isStopped()) {
      idleWorkers++;
      session.fetcher().setWorkersBusy(false);
      workerIdle.signal();
      lock.await(workAvailable, scheduler.nextDueNanos());
      idleWorkers--;
      session.fetcher().setWorkersBusy(idleWorkers == 0);
      task = startNext();
    }
    return task;
  }

  private boolean mayStart() {
    return pause == null && running.size() < config.workers();
  }

  private Task startNext() {
    Thread.interrupted(); // An interrupt aimed at the previous record must not fail the next one.
    Task task = session.isStopped() || !mayStart() ? null : scheduler.next();
    if (task != null) {
      task.call = new HandlerCall(() -> callHandler(task));
      running.add(task);
      if (scheduler.hasQueuedTasks()) {
        workAvailable.signal(); // This worker may have been the only one timing the next retry.
      }
    }
    return task;
  }

  /** Processes a task and returns the next one, so that a busy worker locks once per record. */
  private Task process(Task task) {
    CompletableFuture<Throwable> result = task.call.result();
    task.call.start(executor, executorLog::warn);
    if (!result.isDone()) {
      result.thenAccept(thrown -> finishLater(task, thrown));
      return lock.get(this::startNext);
    }
    Failure failure = classify(result.join());
    return lock.get(
        () -> {
          finish(task, failure);
          return startNext();
        });
  }

  private CompletionStage<?> callHandler(Task task) throws Exception {
    // Run late, the record could overwrite what the next owner has done for its key.
    if (config.executor().isPresent() && lock.get(task.pending::isStale)) {
      throw new PostponedException("the partition was lost while the executor was busy");
    }
    return handler.handle(deserialize(task.pending));
  }

  /** Returns null for a success, and throws an {@link Error} again. Called without the lock. */
  private Failure classify(Throwable thrown) {
    if (thrown instanceof Error error) {
      throw error;
    }
    return thrown == null
        ? null
        : scheduler.classify(thrown instanceof Exception e ? e : new ExecutionException(thrown));
  }

  /** Runs on one of the application's threads, which would not report a fatal error. */
  private void finishLater(Task task, Throwable thrown) {
    try {
      Failure failure = classify(thrown);
      lock.run(
          () -> {
            finish(task, failure);
            workAvailable.signal();
          });
    } catch (RuntimeException | Error e) {
      lock.run(() -> session.fail(e));
    }
  }

  private void finish(Task task, Failure failure) {
    running.remove(task);
    if (failure != null) {
      scheduler.failed(task, failure);
      return;
    }
    scheduler.succeeded(task);
    if (config.ackMode() != AckMode.MANUAL) {
      session.acknowledge(task.pending);
    }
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
    List<Task> timedOut = runningLongerThan(config.handlerTimeout().toNanos());
    for (Task task : timedOut) {
      if (!task.timeoutLogged) {
        task.timeoutLogged = true;
        LOG.warn("Group {}: handler timeout exceeded: {}", config.group(), describe(task));
      }
    }
    if (!timedOut.isEmpty() && config.leaveOnHandlerTimeout() && !leftOnTimeout) {
      leftOnTimeout = true;
      session.leaveGroup();
      List<HandlerCall> calls = timedOut.stream().map(task -> task.call).toList();
      callbacks.execute(() -> calls.forEach(call -> call.cancel(true)));
    } else if (timedOut.isEmpty() && leftOnTimeout) {
      leftOnTimeout = false;
      LOG.info("Group {}: rejoining because the timed-out handlers have returned", config.group());
      session.joinGroup();
    }
    session.schedule(this::checkTimeouts, TIMEOUT_CHECK_NANOS);
  }

  private List<Task> runningLongerThan(long nanos) {
    long now = Ticks.now();
    return running.stream().filter(task -> now - task.startedNanos >= nanos).toList();
  }

  private static String describe(Task task) {
    long millis = TimeUnit.NANOSECONDS.toMillis(Ticks.now() - task.startedNanos);
    return "handling " + task + " for " + millis + " ms";
  }

  @Override
  Stream<Stall> stalls() {
    return Stream.concat(super.stalls(), Optional.ofNullable(pause).or(scheduler::stall).stream());
  }

  @Override
  public void addNotes(MemberNotes notes) {
    super.addNotes(notes);
    for (Task task : runningLongerThan(SLOW_HANDLER_NANOS)) {
      notes.add(task.pending, task.startedNanos, "handling " + task);
    }
  }

  @Override
  List<String> healthLines() {
    List<String> lines = super.healthLines();
    for (Task task : running) {
      if (task.timeoutLogged || Ticks.now() - task.startedNanos >= SLOW_HANDLER_NANOS) {
        lines.add(describe(task));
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
    return lock.get(() -> running.stream().map(task -> task.call).toList());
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
