package io.millrace.simulation.platform;

import com.alipay.sofa.jraft.Node;
import com.alipay.sofa.jraft.NodeManager;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.util.CountDownEvent;
import com.lmax.disruptor.EventTranslator;
import com.lmax.disruptor.RingBuffer;
import com.lmax.disruptor.dsl.Disruptor;
import io.millrace.broker.common.Platform;
import io.millrace.jraft.TickTimer;
import io.netty.bootstrap.AbstractBootstrap;
import io.netty.bootstrap.Bootstrap;
import io.netty.channel.Channel;
import io.netty.channel.ChannelFactory;
import java.security.SecureRandom;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArraySet;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Executor;
import java.util.concurrent.RunnableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.concurrent.locks.ReentrantReadWriteLock;
import java.util.stream.IntStream;

/**
 * What JRaft and the Java client call in the simulation, instead of the JDK's clocks, generators,
 * threads and waits. {@code RewritingClassLoader} lists the original of each method. The first
 * parameter is the object on which the original was called, unless that was static.
 */
public final class RedirectedCalls {

  private RedirectedCalls() {}

  private static SimulatedProcess process() {
    return SimulatedProcess.current();
  }

  // Time and chance

  /**
   * Static timers and clocks are created outside of any simulation, so that all find them the same.
   */
  public static long nanoTime() {
    return Platform.current() instanceof SimulatedProcess process ? process.nanoTime() : 0;
  }

  public static long currentTimeMillis() {
    return process().wallMillis();
  }

  public static int nextInt(ThreadLocalRandom unused, int bound) {
    return process().random().nextInt(bound);
  }

  public static int nextInt(ThreadLocalRandom unused, int origin, int bound) {
    return process().random().nextInt(origin, bound);
  }

  public static double nextDouble(ThreadLocalRandom unused) {
    return process().random().nextDouble();
  }

  public static long nextLong(SecureRandom unused) {
    return process().random().nextLong();
  }

  public static long nextLong(ThreadLocalRandom unused) {
    return process().random().nextLong();
  }

  public static double random() {
    return process().random().nextDouble();
  }

  public static UUID randomUUID() {
    return process().randomUuid();
  }

  /**
   * The order of the JDK's copy differs between JVMs, and decides which broker a client asks first.
   */
  public static <K, V> Map<K, V> copyOf(Map<K, V> map) {
    return Collections.unmodifiableMap(new LinkedHashMap<>(map));
  }

  /** Keeps the order of insertion. The order of identity hashes differs between runs. */
  public static <T> Set<T> newKeySet() {
    return new CopyOnWriteArraySet<>();
  }

  // Threads and sockets

  public static void start(Thread thread) {
    process().start(thread);
  }

  public static boolean prestartCoreThread(ThreadPoolExecutor unused) {
    return true;
  }

  /** Takes the place of the client's event loop. */
  public static final class ClientLoop extends SimulatedExecutor {
    public ClientLoop(String threadName) {
      super(process(), 1);
    }
  }

  public static AbstractBootstrap<?, ?> channel(Bootstrap bootstrap, Class<?> unused) {
    ChannelFactory<Channel> sockets = process()::newSocket;
    return bootstrap.channelFactory(sockets);
  }

  public static Executor limitedPool(int limit) {
    return new Executor() {
      @Override
      public void execute(Runnable task) {
        SimulatedProcess process = process();
        process
            .pools
            .computeIfAbsent(this, key -> new SimulatedExecutor(process, limit))
            .execute(task);
      }
    };
  }

  public static Executor workerPool(String name, int maxThreads) {
    return limitedPool(maxThreads);
  }

  public static void execute(ThreadPoolExecutor pool, Runnable task) {
    int threads = pool.getMaximumPoolSize() == 1 ? 1 : Integer.MAX_VALUE;
    process()
        .pools
        .computeIfAbsent(pool, key -> new SimulatedExecutor(process(), threads))
        .execute(task);
  }

  public static void runAt(TickTimer unused, long nanoTime, RunnableFuture<?> task) {
    SimulatedProcess process = process();
    process.events.after(
        nanoTime - process.nanoTime(),
        null,
        () -> {
          if (!task.isCancelled()) {
            process.start(task);
          }
        });
  }

  /** A simulated process never exits, and the real JVM would keep it in memory for the hook. */
  public static void addShutdownHook(Runtime unused, Thread hook) {}

  // Waiting

  public static void parkNanos(Object blocker, long nanos) {
    SimulatedProcess process = process();
    long before = process.wakeups;
    process.waitUntil(() -> process.wakeups > before, nanos);
  }

  public static void unpark(Thread unused) {
    process().wakeups++;
  }

  public static Condition newCondition(ReentrantLock lock) {
    Condition condition = lock.newCondition();
    process().conditions.put(condition, lock);
    return condition;
  }

  public static long awaitNanos(Condition condition, long nanos) {
    ReentrantLock lock = process().conditions.get(condition);
    long start = nanoTime();
    int holds = lock.getHoldCount();
    IntStream.range(0, holds).forEach(hold -> lock.unlock());
    parkNanos(condition, nanos);
    IntStream.range(0, holds).forEach(hold -> lock(lock));
    return nanos - (nanoTime() - start);
  }

  public static void signal(Condition unused) {
    process().wakeups++;
  }

  public static void signalAll(Condition unused) {
    process().wakeups++;
  }

  public static <T> T get(CompletableFuture<T> future)
      throws InterruptedException, ExecutionException {
    return process().get(future);
  }

  public static <T> T get(CompletableFuture<T> future, long timeout, TimeUnit unit)
      throws InterruptedException, ExecutionException, TimeoutException {
    return process().get(future, unit.toNanos(timeout));
  }

  public static void lock(Lock lock) {
    process().lock(lock);
  }

  public static void lock(ReentrantLock lock) {
    process().lock(lock);
  }

  public static void lock(ReentrantReadWriteLock.ReadLock lock) {
    process().lock(lock);
  }

  public static void lock(ReentrantReadWriteLock.WriteLock lock) {
    process().lock(lock);
  }

  public static void await(CountDownLatch latch) {
    process().waitUntil(() -> latch.getCount() == 0);
  }

  public static boolean await(CountDownLatch latch, long timeout, TimeUnit unit) {
    return process().waitUntil(() -> latch.getCount() == 0, unit.toNanos(timeout));
  }

  public static void await(CountDownEvent event) {
    process()
        .waitUntil(
            () -> {
              int count = event.incrementAndGet() - 1; // The class has no getter.
              event.countDown();
              return count <= 0;
            });
  }

  public static void onSpinWait() {
    process().waitUntil(() -> false, TimeUnit.MILLISECONDS.toNanos(1));
  }

  public static <T> void publishEvent(RingBuffer<T> ring, EventTranslator<T> translator) {
    process().waitUntil(() -> ring.hasAvailableCapacity(1));
    ring.publishEvent(translator);
  }

  public static void shutdown(Disruptor<?> disruptor) {
    process()
        .waitUntil(
            () -> disruptor.getRingBuffer().remainingCapacity() == disruptor.getBufferSize());
    disruptor.shutdown();
  }

  public static <T> T join(CompletableFuture<T> future) {
    return process().join(future);
  }

  /** JRaft's own join at a shutdown would hold the node's monitor. The replica joins it too. */
  public static void join(NodeImpl node) {}

  /** JRaft's static list of nodes would still have those of killed processes. Nothing reads it. */
  public static boolean add(NodeManager unused, Node node) {
    return true;
  }
}
