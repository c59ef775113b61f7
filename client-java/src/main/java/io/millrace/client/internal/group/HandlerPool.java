package io.millrace.client.internal.group;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.consumer.RecordHandler;
import io.millrace.client.internal.group.KeyQueues.KeyQueue;
import io.millrace.client.internal.util.Ticks;
import io.millrace.protocol.message.MemberNote;
import java.util.ArrayList;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Condition;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Calls the handler: one thread that takes records from the feed and puts them into lanes, and the
 * workers that take from the lanes.
 *
 * <p>Owns: these threads. Buffers are bounded by the credit, and for paused keys by the gaps that a
 * commit can hold.
 *
 * <p>While every worker has something to do, records are fetched and put into lanes in portions of
 * {@link #LINGER_NANOS}: a wake-up and a request for every single record handled would cost more
 * than the record. As soon as a worker has nothing to do there is no such wait.
 *
 * <p>Threads: state is guarded by the consumer's lock; the handler and the policy's classifier are
 * called without it.
 *
 * <p>Errors: whatever the handler throws goes to {@link PolicyLanes}; a worker never ends by it,
 * nor by an interrupt that comes when the handler has returned. A fault of our own in any of the
 * threads takes the consumer out of the group, so that others get its partitions.
 */
final class HandlerPool implements Work {

  private static final Logger LOG = LoggerFactory.getLogger(HandlerPool.class);

  private static final long FEED_WAIT_NANOS = TimeUnit.SECONDS.toNanos(1);
  private static final long LINGER_NANOS = TimeUnit.MILLISECONDS.toNanos(2);

  private final GroupSession core;
  private final RecordHandler handler;
  private final PolicyLanes policy;
  private final Condition workThere;
  private final Condition workerIdle;
  private final List<Thread> threads = new ArrayList<>();

  /** Tasks whose handler has been called and has not returned. */
  private final Set<Task> running = new LinkedHashSet<>();

  /** Workers that wait for something to do. */
  private int idle;

  private boolean stopped;

  HandlerPool(GroupSession core, RecordHandler handler, FailureCopies copies) {
    this.core = core;
    this.handler = handler;
    this.workThere = core.lock.newCondition();
    this.workerIdle = core.lock.newCondition();
    this.policy = new PolicyLanes(core, copies, workThere::signal);
  }

  void start() {
    String name = "millrace-" + core.config.group();
    threads.add(new Thread(() -> untilStopped(this::dispatch), name + "-feed"));
    for (int i = 1; i <= core.config.workers(); i++) {
      threads.add(new Thread(() -> untilStopped(this::work), name + "-worker-" + i));
    }
    threads.forEach(
        thread -> {
          thread.setDaemon(true);
          thread.start();
        });
  }

  /** Under the lock: no handler is called any more. */
  void stop() {
    stopped = true;
    workThere.signalAll();
    workerIdle.signalAll();
  }

  /** Ends the threads; one whose handler does not return is interrupted and left behind. */
  void join() {
    for (Thread thread : threads) {
      if (thread != Thread.currentThread()) {
        thread.interrupt();
      }
    }
  }

  /** Returns when the consumer is closed; interrupted only while it waits. */
  private interface Loop {
    void run() throws InterruptedException;
  }

  private void untilStopped(Loop loop) {
    boolean ended = false;
    while (!ended) {
      try {
        loop.run();
        ended = true;
      } catch (InterruptedException e) {
        LOG.debug("a thread of group {} is interrupted", core.config.group());
        ended = isStopped();
      } catch (RuntimeException | Error e) {
        LOG.error("the consumer of group {} stops by a fault", core.config.group(), e);
        core.locked(() -> broken(e));
        ended = true;
      }
    }
  }

  private boolean isStopped() {
    core.lock.lock();
    try {
      return stopped;
    } finally {
      core.lock.unlock();
    }
  }

  private void broken(Throwable fault) {
    policy.failures().broken(fault);
    stop();
    core.giveUpAll();
    core.afterwards(() -> core.talk().leave());
  }

  boolean isWorker(Thread thread) {
    return threads.contains(thread);
  }

  private void dispatch() throws InterruptedException {
    while (linger()) {
      core.feed.await(FEED_WAIT_NANOS);
      core.intake().take(Integer.MAX_VALUE);
    }
  }

  /** Waits a little while all workers are busy; false = the consumer is closed. */
  private boolean linger() throws InterruptedException {
    core.lock.lockInterruptibly();
    try {
      long left = LINGER_NANOS;
      while (!stopped && idle == 0 && left > 0) {
        left = workerIdle.awaitNanos(left);
      }
      return !stopped;
    } finally {
      core.unlock();
    }
  }

  // ------------------------------------------------------------------------------ Work

  @Override
  public void deliver(List<Task> tasks) {
    tasks.forEach(policy::add);
    for (int i = 0; i < Math.min(tasks.size(), idle); i++) {
      workThere.signal();
    }
  }

  @Override
  public List<Task> withdraw(Owned owned) {
    return policy.withdraw(owned);
  }

  @Override
  public void lookAgain() {
    workThere.signalAll();
  }

  @Override
  public List<MemberNote> notes() {
    MemberNotes notes = policy.notes();
    LateHandlers.addTo(notes, running, Ticks.now());
    return notes.list();
  }

  // ------------------------------------------------------------------------------ workers

  private record Call(KeyQueue<Task> lane, Task task) {}

  private void work() throws InterruptedException {
    Call call = await();
    while (call != null) {
      Throwable failure = null;
      FailureKind kind = null;
      try {
        handler.handle(call.task().record);
      } catch (Throwable e) {
        failure = e;
        kind = policy.kindOf(e);
      }
      Call next = endedAndNext(call, failure, kind);
      call = next == null ? await() : next;
    }
  }

  /** Waits for a record to handle; null = the consumer is closed. */
  private Call await() throws InterruptedException {
    core.lock.lockInterruptibly();
    try {
      while (!stopped) {
        Call call = next();
        if (call != null) {
          return call;
        }
        if (core.hasSomethingAfterwards()) {
          // Copies of a key in quarantine are sent before anything is waited for.
          core.unlock();
          core.lock.lock();
        } else {
          idle(+1);
          try {
            await(policy.nextAt());
          } finally {
            idle(-1);
          }
        }
      }
      return null;
    } finally {
      core.unlock();
    }
  }

  private void idle(int change) {
    idle += change;
    core.feed.setWorkersBusy(idle == 0);
    if (idle > 0) {
      workerIdle.signal();
    }
  }

  private void await(long untilNanos) throws InterruptedException {
    if (untilNanos == Ticks.NEVER) {
      workThere.await();
    } else {
      workThere.awaitNanos(Math.max(1, untilNanos - Ticks.now()));
    }
  }

  /** The record that this thread handles from now on; null = none. */
  private Call next() {
    KeyQueue<Task> lane = stopped ? null : policy.next(Ticks.now());
    if (lane == null) {
      return null;
    }
    Task task = lane.first();
    task.worker = Thread.currentThread();
    running.add(task);
    boolean more = policy.lanes().hasReady() || policy.lanes().nextDueNanos() != Ticks.NEVER;
    if (more && idle > 0) {
      // This one may have been the only one that knew when a retry is due.
      workThere.signal();
    }
    return new Call(lane, task);
  }

  /** In one go: between two records a worker takes the lock once. */
  private Call endedAndNext(Call call, Throwable failure, FailureKind kind) {
    core.lock.lock();
    try {
      ended(call, failure, kind);
      return next();
    } finally {
      core.unlock();
    }
  }

  private void ended(Call call, Throwable failure, FailureKind kind) {
    Task task = call.task();
    running.remove(task);
    task.worker = null;
    // Meant for the handler that has returned, and from here on nobody interrupts it any more.
    Thread.interrupted();
    if (failure == null) {
      core.counters.handled.increment();
      policy.succeeded(call.lane(), task);
      if (core.config.ackMode() != AckMode.MANUAL) {
        core.completed(task);
      }
    } else {
      policy.failed(call.lane(), task, failure, kind, !stopped);
    }
    core.changed.signalAll();
  }

  // ------------------------------------------------------------------------------ for the consumer

  PolicyLanes policy() {
    return policy;
  }

  /** Under the lock. */
  Set<Task> running() {
    return running;
  }
}
