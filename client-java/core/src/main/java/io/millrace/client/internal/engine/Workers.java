package io.millrace.client.internal.engine;

import io.millrace.client.consumer.FailureKind;
import io.millrace.client.errors.PartialBatchException;
import io.millrace.client.internal.ClientContext;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Deadline;
import io.millrace.client.internal.util.SessionLock;
import io.millrace.client.internal.util.StagedClose;
import io.millrace.client.internal.util.Ticks;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.IdentityHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.Condition;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Calls the handler of a group or a queue with a fixed number of workers, and closes the
 * subscription.
 *
 * <p>An {@link Attempt} occupies a worker until its last call has ended, wherever that runs. If the
 * handler blocks one of this class's threads, there is a thread for each worker. Otherwise, a
 * single thread starts all calls, and each is finished by the thread on which it ends.
 *
 * <p>A handler may swallow an interrupt and return as if its work were done. So the result of an
 * interrupted call is ignored: after the handler timeout the call has failed, and after a close it
 * has no outcome.
 *
 * <p>State is guarded by the session lock. Serdes, the handler and the classifier run without it.
 *
 * @param <T> how the source tracks a record
 * @param <R> the record that the handler gets
 */
public abstract class Workers<T extends HeldRecord, R> implements StagedClose {

  private static final long TIMEOUT_CHECK_NANOS = TimeUnit.MILLISECONDS.toNanos(100);

  /** How long an interrupted handler may take to end. */
  private static final long EXIT_MILLIS = 5_000;

  /**
   * The settings that groups and queues share.
   *
   * @param name the name of the group or queue
   * @param timeout the limit for one call, or zero for none
   */
  public record Settings(
      String name,
      int workers,
      Optional<Executor> executor,
      int batchSize,
      Duration timeout,
      Function<Throwable, @Nullable FailureKind> classifier) {}

  /** One call of the handler. */
  public final class Call {
    public final List<T> records;

    private final Attempt<T> attempt;
    private final HandlerCall handlerCall = new HandlerCall(this::run);

    /** The records as the handler gets them. Null unless the serdes have been started. */
    private volatile @Nullable List<@Nullable R> decoded;

    /** When the call was created or, once it has left an executor's queue, when it did so. */
    private long sinceNanos;

    private boolean timedOut;
    private boolean abandoned;

    private Call(Attempt<T> attempt, List<T> records) {
      this.attempt = attempt;
      this.records = records;
      this.sinceNanos = records.get(0).startedNanos;
    }

    public long sinceNanos() {
      return sinceNanos;
    }

    private CompletionStage<?> run() throws Exception {
      if (settings.executor.isPresent() && !lock.get(this::leaveExecutorQueue)) {
        return HandlerCall.DONE;
      }
      List<@Nullable R> all = new ArrayList<>(records.size());
      decoded = all;
      List<R> unsettled = new ArrayList<>(records.size());
      for (T record : records) {
        R next = decode(record);
        all.add(next);
        if (next != null) {
          unsettled.add(next);
        }
      }
      return unsettled.isEmpty() ? HandlerCall.DONE : handler.body().handle(unsettled);
    }

    /**
     * Restarts the timeout, and returns whether the call may still run. Run late, a record that has
     * moved on could overwrite what its next consumer has done. A call that has timed out in the
     * queue is about to be cancelled, and must not count as a failure.
     */
    private boolean leaveExecutorQueue() {
      sinceNanos = Ticks.now();
      return !timedOut && attempt.mayRun(records);
    }

    @Override
    public String toString() {
      return records.get(0) + (records.size() == 1 ? "" : " in a batch of " + records.size());
    }
  }

  private final ClientContext context;
  private final Session session;
  private final SessionLock lock;
  private final Engine<T> engine;
  private final Settings settings;
  private final Handler<R> handler;
  private final List<Thread> threads = new ArrayList<>();
  private volatile List<Thread> otherThreads = List.of();
  private final Condition workAvailable;
  private final Condition idle;
  private final CountDownLatch terminated = new CountDownLatch(1);

  /** One call for each busy worker. */
  private final Set<Call> calls = new LinkedHashSet<>();

  /** The calls that no thread has passed to the executor yet. */
  private final Deque<Call> unstarted = new ArrayDeque<>();

  private int waitingThreads;

  /** Whether a close has stopped waiting for the handlers. Later results have no effect. */
  private volatile boolean stopped;

  protected Workers(
      ClientContext context,
      Session session,
      Engine<T> engine,
      Settings settings,
      Handler<R> handler) {
    this.context = context;
    this.session = session;
    this.lock = session.lock();
    this.engine = engine;
    this.settings = settings;
    this.handler = handler;
    this.workAvailable = lock.newCondition();
    this.idle = lock.newCondition();
    int threadCount = handler.blocks() && settings.executor.isEmpty() ? settings.workers : 1;
    for (int i = 1; i <= threadCount; i++) {
      threads.add(newThread("worker-" + i, this::work));
    }
  }

  /**
   * Runs the serdes, without the lock. Returns null if the application has settled the record in a
   * call that then failed.
   */
  protected abstract @Nullable R decode(T record) throws IOException;

  /** Tells the source how many workers could start a call now. Called under the lock. */
  protected abstract void setIdleWorkers(int count);

  /**
   * Tells the source that an attempt cannot end normally, because its handler has thrown a fatal
   * error or ignores the timeout. Called under the lock.
   *
   * @param counts whether the only record of the attempt is to blame
   */
  protected void abandon(List<T> records, boolean counts) {}

  /** Frees the subscription's resources after a close. Idempotent, and called without the lock. */
  protected abstract void onClosed();

  /** Returns a daemon thread whose uncaught exceptions are fatal to the subscription. */
  public final Thread newThread(String role, Runnable body) {
    Thread thread = new Thread(body, "millrace-" + settings.name + "-" + role);
    thread.setDaemon(true);
    thread.setUncaughtExceptionHandler((failed, error) -> lock.run(() -> session.fail(error)));
    return thread;
  }

  /** Starts the workers, and any other threads that the source needs. Called once. */
  public final void start(Thread... others) {
    otherThreads = List.of(others);
    session.whenStopped().thenRun(this::closeAfterFailure);
    try {
      threads.forEach(Thread::start);
      otherThreads.forEach(Thread::start);
    } catch (OutOfMemoryError e) {
      lock.run(() -> session.fail(e)); // The caller gets no subscription that it could close.
      throw e;
    }
    if (!settings.timeout.isZero()) {
      lock.run(this::checkTimeouts);
    }
  }

  /** Wakes a worker because the source may have records. Requires the lock. */
  public final void signal() {
    workAvailable.signal();
  }

  /** Returns the calls in progress. Requires the lock. */
  public final List<Call> calls() {
    return List.copyOf(calls);
  }

  public void pause() {
    lock.run(() -> engine.setPaused(true));
  }

  public void resume() {
    lock.run(
        () -> {
          engine.setPaused(false);
          signal();
        });
  }

  // Calls

  private void work() {
    while (!stopped) {
      Thread.interrupted(); // An interrupt aimed at the previous call must not fail the next one.
      Call call = lock.get(this::nextCallOrWait);
      if (call != null) {
        try {
          call.handlerCall.start(settings.executor.orElse(Runnable::run), engine.log::warn);
        } catch (RejectedExecutionException e) {
          lock.run(() -> session.fail(e));
          call.handlerCall.cancel();
        }
      }
    }
  }

  /** Returns a call to start, or waits until there may be one and returns null. */
  private @Nullable Call nextCallOrWait() {
    if (unstarted.isEmpty() && hasFreeWorker()) {
      List<T> records = engine.take(settings.batchSize);
      if (!records.isEmpty()) {
        proceed(new Attempt<>(engine, records));
      }
    }
    setIdleWorkers(hasFreeWorker() && engine.mayStart() ? settings.workers - calls.size() : 0);
    if (unstarted.isEmpty() && !stopped) {
      waitingThreads++;
      lock.await(workAvailable, nextTakeNanos());
      waitingThreads--;
      return null;
    }
    if (waitingThreads > 0 && nextTakeNanos() != Ticks.NEVER) {
      signal(); // There is more work, or this thread was the only one to time the next retry.
    }
    return unstarted.poll();
  }

  private boolean hasFreeWorker() {
    return !stopped && calls.size() < settings.workers;
  }

  private long nextTakeNanos() {
    return hasFreeWorker() ? engine.nextTakeNanos(settings.batchSize) : Ticks.NEVER;
  }

  /** Prepares the next call of an attempt, unless that has ended. */
  private void proceed(Attempt<T> attempt) {
    List<T> records = attempt.nextCall();
    if (!records.isEmpty()) {
      var call = new Call(attempt, records);
      call.handlerCall.result().thenAccept(thrown -> finish(call, thrown));
      calls.add(call);
      unstarted.add(call);
    } else if (calls.isEmpty()) {
      idle.signalAll();
    }
  }

  /** May run on one of the application's threads, which would not report a fatal error. */
  private void finish(Call call, @Nullable Throwable thrown) {
    Runnable report = () -> {};
    try {
      report = reportOf(call, thrown);
    } catch (RuntimeException | Error e) {
      // A record that causes an Error must use up its attempts. But any record of a batch may be
      // the cause, and the record of any worker may have filled the heap.
      List<T> records = call.attempt.records;
      lock.run(
          () -> {
            abandon(records, records.size() == 1 && !(e instanceof OutOfMemoryError));
            session.fail(e);
          });
    }
    try {
      Runnable result = report;
      lock.run(() -> endCall(call, result));
    } catch (RuntimeException | Error e) {
      lock.run(() -> session.fail(e));
    }
  }

  /** Classifies the result of a call, and returns how to report it to the attempt. */
  private Runnable reportOf(Call call, @Nullable Throwable thrown) {
    if (thrown == null) {
      return call.attempt::succeeded;
    }
    if (Failure.isFatal(thrown)) {
      throw (Error) thrown;
    }
    if (thrown instanceof PartialBatchException partial) {
      Map<T, Failure> named = failuresIn(call, partial);
      // If the handler names something else, nothing shows which of the records are done.
      if (!named.isEmpty() && named.size() == partial.failures().size()) {
        return () -> call.attempt.failed(named);
      }
    }
    Failure failure = Failure.classify(thrown, settings.classifier);
    return () -> call.attempt.failed(failure);
  }

  private Map<T, Failure> failuresIn(Call call, PartialBatchException partial) {
    Map<T, Failure> named = new IdentityHashMap<>();
    List<@Nullable R> decoded = call.decoded;
    for (int i = 0; decoded != null && i < decoded.size(); i++) {
      Throwable cause = partial.failures().get(decoded.get(i));
      if (cause != null) {
        named.put(call.records.get(i), Failure.classify(cause, settings.classifier));
      }
    }
    return named;
  }

  private void endCall(Call call, Runnable report) {
    calls.remove(call);
    if (!stopped && call.decoded != null) {
      if (call.timedOut) {
        String message = "the handler has run longer than handlerTimeout (%d ms)";
        var timeout = new TimeoutException(message.formatted(settings.timeout.toMillis()));
        call.attempt.failed(new Failure(timeout, FailureKind.UNKNOWN));
      } else {
        report.run();
      }
    }
    proceed(call.attempt);
    if (threads.size() == 1) {
      signal(); // With a thread for each worker, this one continues by itself.
    }
  }

  private void checkTimeouts() {
    if (stopped) {
      return;
    }
    for (Call call : calls) {
      long overdueNanos = Ticks.now() - call.sinceNanos - settings.timeout.toNanos();
      if (overdueNanos >= 0 && !call.timedOut) {
        call.timedOut = true;
        lock.defer(() -> context.callbacks().execute(call.handlerCall::cancel));
      } else if (overdueNanos >= TimeUnit.MILLISECONDS.toNanos(EXIT_MILLIS) && !call.abandoned) {
        call.abandoned = true;
        engine.log.warn("the handler of " + call + " ignores the interrupt at its timeout", null);
        abandon(call.attempt.records, call.attempt.records.size() == 1);
      }
    }
    context.schedule(() -> lock.run(this::checkTimeouts), TIMEOUT_CHECK_NANOS);
  }

  // Closing

  public final void awaitTermination() throws InterruptedException {
    awaitTermination(Checks.FOREVER);
  }

  public final boolean awaitTermination(Duration timeout) throws InterruptedException {
    boolean done = terminated.await(Checks.millis("timeout", timeout, 0), TimeUnit.MILLISECONDS);
    lock.run(session::checkNotFailed);
    return done;
  }

  @Override
  public final boolean isInHandler() {
    return threads.contains(Thread.currentThread())
        || otherThreads.contains(Thread.currentThread())
        || lock.get(this::calls).stream().anyMatch(call -> call.handlerCall.isOnCurrentThread());
  }

  @Override
  public final void beginClose() {
    lock.run(session::beginClose);
  }

  @Override
  public final void drain(long timeoutMillis) {
    Deadline deadline = Deadline.after(timeoutMillis);
    awaitIdle(deadline);
    List<Call> interrupted = lock.get(this::stop);
    if (!interrupted.isEmpty() && settings.executor.isPresent()) {
      threads.forEach(Thread::interrupt); // The executor may be blocking the submission of a call.
    }
    interrupted.forEach(call -> call.handlerCall.cancel());
    if (!interrupted.isEmpty() && !awaitIdle(Deadline.after(EXIT_MILLIS))) {
      engine.log.warn("a handler has ignored an interrupt and is still running after close", null);
    } else if (lock.get(calls::isEmpty)) {
      joinThreads();
    }
    session.drain(deadline.remainingMillis());
  }

  private void joinThreads() {
    try {
      for (Thread thread : threads) {
        thread.join(EXIT_MILLIS);
      }
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
    }
  }

  /**
   * Returns the calls to interrupt. A repeated close gets none, because a second interrupt would
   * disturb a handler that is cleaning up after the first.
   */
  private List<Call> stop() {
    List<Call> running = stopped ? List.of() : calls();
    stopped = true;
    workAvailable.signalAll();
    return running;
  }

  private boolean awaitIdle(Deadline deadline) {
    long endNanos = Ticks.now() + TimeUnit.MILLISECONDS.toNanos(deadline.remainingMillis());
    return lock.get(() -> lock.awaitUntil(idle, calls::isEmpty, endNanos));
  }

  @Override
  public final void close(Duration timeout) {
    Deadline deadline = Deadline.after(Checks.millis("timeout", timeout, 0));
    beginClose();
    if (isInHandler()) {
      newThread("close", () -> close(timeout)).start(); // A handler cannot wait for itself.
      return;
    }
    drain(deadline.remainingMillis());
    session.finishClose(deadline.remainingMillis());
    onClosed();
    terminated.countDown();
  }

  private void closeAfterFailure() {
    if (!stopped) {
      newThread("close", () -> close(Duration.ZERO)).start();
    }
  }
}
