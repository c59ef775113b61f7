package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.consumer.Subscription;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.dispatch.TaskScheduler.Failure;
import io.millrace.client.internal.group.AssignedPartition;
import io.millrace.client.internal.group.MemberNotes;
import io.millrace.client.internal.group.PendingRecord;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.Ticks;
import io.millrace.client.serialization.Serde;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.Condition;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements {@link Subscription} with one thread that queues fetched records and a fixed number of
 * workers that call the handler.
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

  private final RecordHandler<K, V> handler;
  private final TaskScheduler scheduler;
  private final List<Thread> threads = new ArrayList<>();
  private final Map<Task, Thread> running = new LinkedHashMap<>();
  private final Condition workAvailable = lock.newCondition();
  private final Condition workerIdle = lock.newCondition();
  private final AtomicBoolean interrupted = new AtomicBoolean();
  private final CountDownLatch terminated = new CountDownLatch(1);
  private int idleWorkers;
  private boolean leftOnTimeout;

  public HandlerSubscription(
      ClientContext context,
      ConsumerConfig config,
      Serde<K> keySerde,
      Serde<V> valueSerde,
      FailurePublisher publisher,
      RecordHandler<K, V> handler) {
    super(context, config, keySerde, valueSerde, publisher);
    this.handler = handler;
    this.scheduler = new TaskScheduler(session, finalActions, workAvailable::signal);
    threads.add(newThread("intake", this::runIntake));
    for (int i = 1; i <= config.workers(); i++) {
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
    if (task == null && !session.isStopped()) {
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

  private Task startNext() {
    Thread.interrupted(); // An interrupt aimed at the previous record must not fail the next one.
    Task task = session.isStopped() ? null : scheduler.next();
    if (task != null) {
      running.put(task, Thread.currentThread());
      if (scheduler.hasQueuedTasks()) {
        workAvailable.signal(); // This worker may have been the only one timing the next retry.
      }
    }
    return task;
  }

  /** Processes a task and returns the next one, so that a busy worker locks once per record. */
  private Task process(Task task) {
    Failure failure = callHandler(task);
    return lock.get(
        () -> {
          finish(task, failure);
          return startNext();
        });
  }

  private Failure callHandler(Task task) {
    try {
      handler.handle(deserialize(task.pending));
      return null;
    } catch (Exception e) {
      return scheduler.classify(e);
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
      timedOut.forEach(task -> running.get(task).interrupt());
      session.leaveGroup();
    } else if (timedOut.isEmpty() && leftOnTimeout) {
      leftOnTimeout = false;
      LOG.info("Group {}: rejoining because the timed-out handlers have returned", config.group());
      session.joinGroup();
    }
    session.schedule(this::checkTimeouts, TIMEOUT_CHECK_NANOS);
  }

  private List<Task> runningLongerThan(long nanos) {
    long now = Ticks.now();
    return running.keySet().stream().filter(task -> now - task.startedNanos >= nanos).toList();
  }

  private static String describe(Task task) {
    long millis = TimeUnit.NANOSECONDS.toMillis(Ticks.now() - task.startedNanos);
    return "handling " + task + " for " + millis + " ms";
  }

  @Override
  Stream<Stall> stalls() {
    return Stream.concat(super.stalls(), scheduler.stall().stream());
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
    for (Task task : running.keySet()) {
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
  public void close(Duration timeout) {
    long timeoutMillis = Checks.millis("timeout", timeout, 0);
    lock.run(session::beginClose);
    if (threads.contains(Thread.currentThread())) {
      // A handler cannot wait for itself.
      newThread("close", () -> close(timeout)).start();
      return;
    }
    session.finishClose(timeoutMillis);
    releaseResources();
    joinThreads();
  }

  @Override
  void releaseResources() {
    // A second interrupt would disturb a handler that is cleaning up after the first.
    if (!interrupted.getAndSet(true)) {
      threads.forEach(Thread::interrupt);
    }
    super.releaseResources();
    terminated.countDown();
  }

  private void joinThreads() {
    Deadline deadline = Deadline.after(THREAD_EXIT_MILLIS);
    try {
      for (Thread thread : threads) {
        TimeUnit.MILLISECONDS.timedJoin(thread, deadline.remainingMillis());
        if (thread.isAlive()) {
          LOG.warn("{} ignored an interrupt and is still running after close", thread.getName());
        }
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }
}
