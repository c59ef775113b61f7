package io.millrace.jraft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.alipay.sofa.jraft.JRaftUtils;
import com.alipay.sofa.jraft.rpc.RpcUtils;
import com.alipay.sofa.jraft.util.DisruptorBuilder;
import com.alipay.sofa.jraft.util.NamedThreadFactory;
import com.alipay.sofa.jraft.util.ThreadPoolUtil;
import com.alipay.sofa.jraft.util.ThreadPoolsFactory;
import com.lmax.disruptor.RingBuffer;
import io.millrace.pools.RaftPools;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

class JRaftPatchesTest {

  @Test
  void jraftUsesTheSharedTimers() {
    assertThat(JRaftUtils.raftTimerFactory()).isInstanceOf(RaftTimers.class);
  }

  @Test
  void errorsReachTheUncaughtExceptionHandler() throws Exception {
    List<Consumer<Runnable>> executors =
        List.of(
            RaftPools.callbacks()::execute,
            RpcUtils::runInThread,
            task ->
                JRaftUtils.raftTimerFactory()
                    .createScheduler(1, "t")
                    .schedule(task, 1, TimeUnit.MILLISECONDS));
    Thread.UncaughtExceptionHandler previous = Thread.getDefaultUncaughtExceptionHandler();
    try {
      for (Consumer<Runnable> executor : executors) {
        CompletableFuture<Throwable> uncaught = new CompletableFuture<>();
        Thread.setDefaultUncaughtExceptionHandler((thread, cause) -> uncaught.complete(cause));
        Error error = new OutOfMemoryError("injected");
        executor.accept(
            () -> {
              throw error;
            });
        assertThat(uncaught.get()).isSameAs(error);
      }
    } finally {
      Thread.setDefaultUncaughtExceptionHandler(previous);
    }
  }

  @Test
  void ringUsesSharedThreads() throws Exception {
    int before = Thread.activeCount();
    List<RingBuffer<AtomicInteger>> rings = new ArrayList<>();
    CountDownLatch handled = new CountDownLatch(200);
    for (int i = 0; i < 200; i++) {
      var disruptor =
          DisruptorBuilder.<AtomicInteger>newInstance()
              .setEventFactory(AtomicInteger::new)
              .setRingBufferSize(8)
              .setThreadFactory(new NamedThreadFactory("JRaft-NodeImpl-Disruptor-", true))
              .build();
      disruptor.handleEventsWith((event, sequence, endOfBatch) -> handled.countDown());
      rings.add(disruptor.start());
    }
    assertThat(Thread.activeCount() - before).isLessThan(50);
    rings.forEach(ring -> ring.publishEvent((event, sequence) -> event.set(1)));
    handled.await();
  }

  @Test
  void disablesReadIndexScannerAndShrinksItsRing() throws Exception {
    var disruptor =
        DisruptorBuilder.<AtomicInteger>newInstance()
            .setEventFactory(AtomicInteger::new)
            .setRingBufferSize(1024)
            .setThreadFactory(new NamedThreadFactory("JRaft-ReadOnlyService-Disruptor-", true))
            .build();
    assertThat(disruptor.getBufferSize()).isEqualTo(16);

    AtomicInteger scans = new AtomicInteger();
    ScheduledExecutorService scanner =
        Executors.newSingleThreadScheduledExecutor(
            new NamedThreadFactory("ReadOnlyService-PendingNotify-Scanner", true));
    Future<?> periodic =
        scanner.scheduleAtFixedRate(scans::incrementAndGet, 1, 1, TimeUnit.MILLISECONDS);
    scanner.shutdown();
    assertThat(scanner.awaitTermination(3, TimeUnit.MINUTES)).isTrue();
    assertThat(periodic.isCancelled()).isTrue();
    assertThat(scans).hasValue(0);
  }

  /** A rejected task would stop heartbeats or replication to a follower. */
  @Test
  void poolsQueueInsteadOfRejecting() {
    List<Consumer<Runnable>> pools =
        List.of(RpcUtils::runInThread, task -> ThreadPoolsFactory.runInThread("any group", task));
    for (Consumer<Runnable> pool : pools) {
      CountDownLatch go = new CountDownLatch(1);
      AtomicInteger ran = new AtomicInteger();
      for (int i = 0; i < 5000; i++) {
        pool.accept(
            () -> {
              try {
                go.await();
              } catch (InterruptedException e) {
                throw new IllegalStateException(e);
              }
              ran.incrementAndGet();
            });
      }
      go.countDown();
      await().until(() -> ran.get() == 5000);
    }
  }

  /** An election task does this when it asks the log manager for the last entry. */
  @Test
  void timerTaskCanWaitForPoolTask() throws Exception {
    CountDownLatch done = new CountDownLatch(1);
    JRaftUtils.raftTimerFactory()
        .getElectionTimer(true, "t")
        .newTimeout(
            timeout -> {
              ThreadPoolsFactory.runInThread("any group", () -> {}).get();
              done.countDown();
            },
            1,
            TimeUnit.MILLISECONDS);
    done.await();
  }

  @Test
  void sendsHeartbeatOnTimerThread() throws Exception {
    CompletableFuture<Thread> timer = new CompletableFuture<>();
    CompletableFuture<Thread> sender = new CompletableFuture<>();
    JRaftUtils.raftTimerFactory()
        .getElectionTimer(true, "t")
        .newTimeout(
            timeout -> {
              timer.complete(Thread.currentThread());
              RpcUtils.runInThread(() -> sender.complete(Thread.currentThread()));
            },
            1,
            TimeUnit.MILLISECONDS);
    assertThat(sender.get()).isSameAs(timer.get());
  }

  @Test
  void idlePoolThreadsExit() {
    ThreadPoolExecutor pool =
        ThreadPoolUtil.newBuilder()
            .poolName("t")
            .enableMetric(true)
            .coreThreads(1)
            .maximumThreads(3)
            .keepAliveSeconds(1L)
            .workQueue(new java.util.concurrent.ArrayBlockingQueue<>(10))
            .threadFactory(new NamedThreadFactory("t-", true))
            .build();
    assertThat(pool.getQueue().remainingCapacity()).isEqualTo(Integer.MAX_VALUE);
    pool.execute(() -> {});
    assertThat(pool.getPoolSize()).isEqualTo(1);
    await().until(() -> pool.getPoolSize() == 0);
    pool.shutdown();
  }
}
