package io.millrace.pools;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.Phaser;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class RunQueueTest {

  private static final long NO_MONITOR = TimeUnit.DAYS.toNanos(1);

  private static RunQueue queue(int parallelism, long tickNanos) {
    return new RunQueue(new WorkerPool("t", Integer.MAX_VALUE), parallelism, tickNanos);
  }

  @Test
  void aTaskSubmittedByATaskRunsOnTheSameThread() throws Exception {
    RunQueue queue = queue(1, NO_MONITOR);
    var sameThread = new CompletableFuture<Boolean>();
    queue.execute(
        () -> {
          Thread first = Thread.currentThread();
          queue.execute(() -> sameThread.complete(Thread.currentThread() == first));
        });
    assertThat(sameThread.get()).isTrue();
  }

  @Test
  void tasksSubmittedTogetherStartOnlyAfterwards() {
    List<Runnable> threads = new ArrayList<>();
    var queue = new RunQueue(threads::add, 1, NO_MONITOR);
    List<Integer> ran = new ArrayList<>();
    queue.submitTogether(
        () -> {
          queue.execute(() -> ran.add(1));
          queue.submitTogether(() -> queue.execute(() -> ran.add(2)));
          assertThat(threads).isEmpty();
        });
    threads.get(0).run();
    assertThat(ran).containsExactly(1, 2);
  }

  @Test
  void tasksThatAnnounceBlockingRunConcurrently() throws Exception {
    RunQueue queue = queue(1, NO_MONITOR);
    runTasksThatWaitForEachOther(queue, queue::beforeBlocking);
  }

  @Test
  void theMonitorReplacesThreadsThatBlockWithoutNotice() throws Exception {
    runTasksThatWaitForEachOther(queue(1, 100_000), () -> {});
  }

  private static void runTasksThatWaitForEachOther(Executor executor, Runnable beforeWaiting)
      throws InterruptedException {
    Phaser barrier = new Phaser(20);
    for (int round = 0; round < 10; round++) {
      for (int i = 0; i < barrier.getRegisteredParties(); i++) {
        executor.execute(
            () -> {
              beforeWaiting.run();
              barrier.arriveAndAwaitAdvance();
            });
      }
      barrier.awaitAdvanceInterruptibly(round);
    }
  }

  @Test
  void aLimitOfOneKeepsTheOrderAcrossThreadsAndFailures() throws Exception {
    Executor serial = new LimitedExecutor(queue(4, 100_000), 1);
    List<Integer> submitted = IntStream.range(0, 100_000).boxed().toList();
    List<Integer> ran = new ArrayList<>();
    serial.execute(() -> ran.get(-1));
    submitted.forEach(number -> serial.execute(() -> ran.add(number)));
    CompletableFuture.runAsync(() -> {}, serial).get();
    assertThat(ran).isEqualTo(submitted);
  }

  @Test
  void tasksAboveTheLimitWaitForAPermit() {
    Queue<Runnable> started = new ArrayDeque<>();
    Executor limited = new LimitedExecutor(started::add, 2);
    List<Integer> ran = new ArrayList<>();
    List.of(1, 2, 3).forEach(number -> limited.execute(() -> ran.add(number)));
    assertThat(started).hasSize(2);
    started.remove().run();
    assertThat(ran).containsExactly(1, 3);
  }
}
