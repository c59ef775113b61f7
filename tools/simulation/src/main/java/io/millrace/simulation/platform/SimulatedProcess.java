package io.millrace.simulation.platform;

import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Platform;
import io.millrace.broker.common.Probe;
import io.netty.channel.Channel;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.ServerChannel;
import io.netty.util.Timer;
import java.util.ArrayList;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import java.util.random.RandomGenerator;

/**
 * One run of a program on a simulated host. Its tasks start after small random delays, so that each
 * seed tries other orders. A task is atomic until it waits. Tasks vanish when their process dies.
 */
public final class SimulatedProcess implements Platform {

  private static final long MAX_DELAY_NANOS = TimeUnit.MICROSECONDS.toNanos(200);

  /** Now and then, a thread does not get a processor for a while. */
  private static final long MAX_STALL_NANOS = TimeUnit.MILLISECONDS.toNanos(40);

  private static final int TASKS_PER_STALL = 500;

  /** Unwinds the tasks of a process that has died. */
  public static final class Killed extends Error {
    private static final long serialVersionUID = 1;

    public Killed() {
      super("the process was killed", null, false, false);
    }
  }

  /** A suspended task. */
  private static final class Waiter {
    final EventQueue.Carrier carrier;
    final BooleanSupplier isReady;
    boolean resuming;

    Waiter(EventQueue.Carrier carrier, BooleanSupplier isReady) {
      this.carrier = carrier;
      this.isReady = isReady;
    }
  }

  final EventQueue events;
  final SimulatedNetwork network;
  final Host host;

  /** Stands in for real pools. JRaft's are static, but each process needs its own. */
  final Map<Object, SimulatedExecutor> pools = new IdentityHashMap<>();

  /** The lock of each condition that the Java client has created. */
  final Map<Condition, ReentrantLock> conditions = new IdentityHashMap<>();

  final Monitors monitors = new Monitors();

  /** Counts unparks and signals. Each wakes all waiters, who must allow for spurious wakeups. */
  long wakeups;

  private final Probe probe;
  private final Consumer<Throwable> onFailure;
  private final List<Waiter> waiters = new ArrayList<>();
  private final List<Runnable> postponed = new ArrayList<>();
  private boolean killed;
  private boolean paused;

  /** The callback receives what a task throws, after which the process dies. */
  public SimulatedProcess(
      SimulatedNetwork network, Host host, Probe probe, Consumer<Throwable> onFailure) {
    this.probe = probe;
    this.events = network.events;
    this.network = network;
    this.host = host;
    this.onFailure = onFailure;
  }

  /** Returns the process of the calling task. */
  public static SimulatedProcess current() {
    return (SimulatedProcess) Platform.current();
  }

  public Host host() {
    return host;
  }

  /** A task goes on for a moment after the disk has killed its process, but nobody hears of it. */
  @Override
  public Probe probe() {
    return isAlive() ? probe : Probe.NONE;
  }

  // Life and death

  /** Runs a task soon, as if on a new thread. */
  public void start(Runnable task) {
    boolean stalls = host.isStarved() || random().nextInt(TASKS_PER_STALL) == 0;
    long limit = stalls ? MAX_STALL_NANOS : MAX_DELAY_NANOS;
    events.after(1 + random().nextLong(limit), this, task);
  }

  void runTask(Runnable task) {
    if (killed) {
      return;
    }
    if (paused) {
      postponed.add(task);
      return;
    }
    try {
      task.run();
    } catch (RuntimeException | Error e) {
      failed(e);
    }
    afterTask();
  }

  private void afterTask() {
    if (!isAlive()) {
      kill();
    }
    for (Waiter waiter : waiters) {
      if (!waiter.resuming && waiter.isReady.getAsBoolean()) {
        waiter.resuming = true;
        start(() -> resume(waiter));
      }
    }
  }

  /** Reports a failure and kills the process, unless the failure comes from its death. */
  public void failed(Throwable failure) {
    if (isAlive()) {
      onFailure.accept(failure);
    }
    kill();
  }

  /** The disk can kill the process in the middle of a write. */
  public boolean isAlive() {
    return !killed && !host.disk().isDead();
  }

  /** Ends the process at once. Its suspended tasks unwind before any time passes. */
  public void kill() {
    if (!killed) {
      killed = true;
      host.disk().kill();
      network.closeAll(this);
      waiters.forEach(waiter -> events.after(0, null, () -> resume(waiter)));
    }
  }

  /** A paused process runs nothing, but its connections stay open. */
  public void setPaused(boolean paused) {
    this.paused = paused;
    if (!paused) {
      postponed.forEach(this::start);
      postponed.clear();
    }
  }

  public boolean isPaused() {
    return paused;
  }

  // Waiting

  /**
   * Suspends the calling task until a condition holds, or for a time. Only this process may change
   * the condition, and checking it must have no effect.
   *
   * @return whether the condition holds
   */
  public boolean waitUntil(BooleanSupplier condition, long nanos) {
    long start = events.now();
    while (isAlive()) {
      boolean holds = condition.getAsBoolean();
      long remaining = nanos - (events.now() - start);
      if (holds || remaining <= 0) {
        return holds;
      }
      afterTask();
      var waiter = new Waiter(events.running(), condition);
      waiters.add(waiter);
      events.after(remaining, this, () -> resume(waiter));
      monitors.holdDuring(waiter.carrier, events::suspend);
    }
    throw new Killed();
  }

  void waitUntil(BooleanSupplier condition) {
    waitUntil(condition, Long.MAX_VALUE);
  }

  private boolean waitInterruptibly(BooleanSupplier condition, long nanos)
      throws InterruptedException {
    SimulatedExecutor executor = events.running().executor;
    BooleanSupplier interrupted = () -> executor != null && executor.interrupted;
    boolean holds = waitUntil(() -> condition.getAsBoolean() || interrupted.getAsBoolean(), nanos);
    if (interrupted.getAsBoolean()) {
      throw new InterruptedException();
    }
    return holds;
  }

  private void resume(Waiter waiter) {
    if (waiters.remove(waiter)) {
      events.resume(waiter.carrier);
    }
  }

  @Override
  public void sleep(long nanos) throws InterruptedException {
    waitInterruptibly(() -> false, nanos);
  }

  @Override
  public <T> T get(Future<T> future) throws InterruptedException, ExecutionException {
    waitInterruptibly(future::isDone, Long.MAX_VALUE);
    return future.get();
  }

  @Override
  public <T> T get(Future<T> future, long nanos)
      throws InterruptedException, ExecutionException, TimeoutException {
    waitInterruptibly(future::isDone, nanos);
    return future.get(0, TimeUnit.NANOSECONDS);
  }

  @Override
  public <T> T join(CompletableFuture<T> future) {
    waitUntil(future::isDone);
    return future.join();
  }

  @Override
  public boolean awaitUninterruptibly(io.netty.util.concurrent.Future<?> future, long nanos) {
    return waitUntil(future::isDone, nanos);
  }

  @Override
  public void acquireUninterruptibly(Semaphore semaphore) {
    waitUntil(() -> semaphore.availablePermits() > 0);
    semaphore.acquireUninterruptibly();
  }

  @Override
  public boolean tryAcquire(Semaphore semaphore, long nanos) throws InterruptedException {
    return waitInterruptibly(() -> semaphore.availablePermits() > 0, nanos)
        && semaphore.tryAcquire();
  }

  @Override
  public void lock(Lock lock) {
    tryLock(lock, Long.MAX_VALUE);
  }

  @Override
  public boolean tryLock(Lock lock, long nanos) {
    return lock.tryLock() || (waitUntil(() -> isFree(lock), nanos) && lock.tryLock());
  }

  private static boolean isFree(Lock lock) {
    boolean free = lock.tryLock();
    if (free) {
      lock.unlock();
    }
    return free;
  }

  // The machine

  @Override
  public long nanoTime() {
    return host.nanoTimeAt(events.now());
  }

  @Override
  public long wallMillis() {
    return host.wallMillisAt(events.now());
  }

  @Override
  public RandomGenerator random() {
    return events.random();
  }

  @Override
  public UUID randomUuid() {
    return new UUID(random().nextLong(), random().nextLong());
  }

  @Override
  public int processors() {
    return 2;
  }

  @Override
  public long maxFileDescriptors() {
    return Long.MAX_VALUE;
  }

  @Override
  public long maxHeapBytes() {
    return 512L << 20;
  }

  // Threads and sockets

  @Override
  public ExecutorService newPool(String name, int threads, FatalErrorHandler handler) {
    return new SimulatedExecutor(this, threads);
  }

  @Override
  public ScheduledExecutorService newScheduler(
      String name, int threads, boolean lenient, FatalErrorHandler handler) {
    return new SimulatedExecutor(this, threads);
  }

  @Override
  public Timer newTimer(String name, long tickMillis, FatalErrorHandler handler) {
    return new SimulatedTimer(new SimulatedExecutor(this, 1), tickMillis);
  }

  @Override
  public EventLoopGroup newEventLoops(String name, int threads, FatalErrorHandler handler) {
    return new SimulatedExecutor(this, 1);
  }

  @Override
  public Channel newSocket() {
    return new SimulatedSocket(this, null);
  }

  @Override
  public ServerChannel newServerSocket() {
    return new SimulatedServerSocket(this);
  }
}
