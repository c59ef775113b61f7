package io.millrace.broker.common;

import io.netty.channel.Channel;
import io.netty.channel.EventLoopGroup;
import io.netty.channel.ServerChannel;
import io.netty.util.Timer;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.Lock;
import java.util.random.RandomGenerator;

/**
 * Everything that a broker gets from its machine, apart from the disk: time, chance, threads,
 * sockets, and waiting for another thread. The broker uses no other source of these, so the
 * simulation can replace them all and replay a cluster from a seed. See {@code
 * docs/inside/testing.md}.
 *
 * <p>A platform is injected through the threads that it creates, like their handler of uncaught
 * exceptions. Any other thread runs on the real machine. Implementations are thread-safe.
 */
public interface Platform {

  /** A thread that does not run on the real machine. */
  abstract class BoundThread extends Thread {
    protected BoundThread(String name) {
      super(name);
    }

    protected abstract Platform platform();
  }

  /** Returns the platform of the calling thread. */
  static Platform current() {
    return Thread.currentThread() instanceof BoundThread bound
        ? bound.platform()
        : SystemPlatform.INSTANCE;
  }

  /** Returns what watches the broker from inside. */
  default Probe probe() {
    return Probe.NONE;
  }

  // The machine

  /** Reads a monotonic clock with an arbitrary origin. */
  long nanoTime();

  /** Reads the wall clock, in milliseconds since the epoch. Only {@code ClusterClock} may. */
  long wallMillis();

  /** Returns a generator for the calling thread. It is not for secrets. */
  RandomGenerator random();

  UUID randomUuid();

  int processors();

  long maxHeapBytes();

  /** Returns how many files and sockets may be open, or {@code Long.MAX_VALUE} without a limit. */
  long maxFileDescriptors();

  // Threads and sockets. BrokerExecutors describes the executors.

  ExecutorService newPool(String name, int threads, FatalErrorHandler handler);

  /**
   * With {@code lenient}, the scheduler ignores tasks after its shutdown instead of rejecting them.
   */
  ScheduledExecutorService newScheduler(
      String name, int threads, boolean lenient, FatalErrorHandler handler);

  Timer newTimer(String name, long tickMillis, FatalErrorHandler handler);

  EventLoopGroup newEventLoops(String name, int threads, FatalErrorHandler handler);

  Channel newSocket();

  ServerChannel newServerSocket();

  // Waiting. Each method is like the JDK's of the same name, with times in nanoseconds.

  void sleep(long nanos) throws InterruptedException;

  <T> T get(Future<T> future) throws InterruptedException, ExecutionException;

  <T> T get(Future<T> future, long nanos)
      throws InterruptedException, ExecutionException, TimeoutException;

  <T> T join(CompletableFuture<T> future);

  /** Returns whether the future has completed in time. */
  boolean awaitUninterruptibly(io.netty.util.concurrent.Future<?> future, long nanos);

  void acquireUninterruptibly(Semaphore semaphore);

  boolean tryAcquire(Semaphore semaphore, long nanos) throws InterruptedException;

  /** Takes a lock whose holder may be waiting. Other locks need not go through the platform. */
  void lock(Lock lock);

  boolean tryLock(Lock lock, long nanos) throws InterruptedException;
}
