package io.millrace.simulation.platform;

import com.alipay.sofa.jraft.Node;
import com.alipay.sofa.jraft.NodeManager;
import com.alipay.sofa.jraft.core.NodeImpl;
import com.alipay.sofa.jraft.util.CountDownEvent;
import com.lmax.disruptor.EventTranslator;
import com.lmax.disruptor.RingBuffer;
import com.lmax.disruptor.dsl.Disruptor;
import io.millrace.broker.common.Platform;
import io.millrace.jraft.RaftPools;
import io.millrace.jraft.TickTimer;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.RunnableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;

/**
 * What JRaft calls in the simulation, instead of the JDK's clocks, generators, threads and waits.
 * {@code RewritingClassLoader} lists the original of each method. The first parameter is the object
 * on which the original was called, unless that was static.
 */
public final class JRaftCalls {

  private JRaftCalls() {}

  private static SimulatedProcess process() {
    return SimulatedProcess.current();
  }

  // Time and chance

  /** JRaft's static timer is created outside of any simulation, so that all find it the same. */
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

  // Threads

  public static Executor limitedPool(int limit) {
    return new Executor() {
      @Override
      public void execute(Runnable task) {
        SimulatedProcess process = process();
        SimulatedExecutor pool =
            process.raftPools.computeIfAbsent(this, key -> new SimulatedExecutor(process, limit));
        long maxDelay = process.host.maxLogDelayNanos();
        if (maxDelay > 0 && this == RaftPools.ring("JRaft-LogManager-Disruptor-").pool()) {
          pool.schedule(task, process.random().nextLong(maxDelay), TimeUnit.NANOSECONDS);
        } else {
          pool.execute(task);
        }
      }
    };
  }

  public static Executor workerPool(String name, int maxThreads) {
    return limitedPool(maxThreads);
  }

  public static void execute(ThreadPoolExecutor unused, Runnable task) {
    process().start(task);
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

  // Waiting

  public static void lock(Lock lock) {
    process().lock(lock);
  }

  public static void lock(ReentrantLock lock) {
    process().lock(lock);
  }

  public static void await(CountDownLatch latch) {
    process().waitUntil(() -> latch.getCount() == 0);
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

  /** JRaft's own join at a shutdown would hold the node's monitor. The replica joins it too. */
  public static void join(NodeImpl node) {}

  /** JRaft's static list of nodes would still have those of killed processes. Nothing reads it. */
  public static boolean add(NodeManager unused, Node node) {
    return true;
  }
}
