package io.millrace.pools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.CyclicBarrier;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class WorkerPoolTest {

  private static final long LONG_IDLE = TimeUnit.HOURS.toNanos(1);

  @Test
  void sequentialTasksReuseOneThread() throws Exception {
    WorkerPool pool = new WorkerPool("t", 8, LONG_IDLE);
    Set<Thread> ran = ConcurrentHashMap.newKeySet();
    for (int i = 0; i < 10; i++) {
      CountDownLatch done = new CountDownLatch(1);
      pool.execute(
          () -> {
            ran.add(Thread.currentThread());
            done.countDown();
          });
      done.await();
      // The thread is idle a moment after its task has ended.
      await().until(() -> pool.idleThreads() == 1);
    }
    assertThat(ran).hasSize(1);
    assertThat(pool.threads()).isEqualTo(1);
  }

  @Test
  void growsOnlyToTheMaximumAndQueuesBeyond() throws Exception {
    WorkerPool pool = new WorkerPool("t", 3, LONG_IDLE);
    CyclicBarrier threeAtOnce = new CyclicBarrier(3);
    AtomicInteger atOnce = new AtomicInteger();
    AtomicInteger maximum = new AtomicInteger();
    CountDownLatch all = new CountDownLatch(30);
    for (int i = 0; i < 30; i++) {
      pool.execute(
          () -> {
            maximum.accumulateAndGet(atOnce.incrementAndGet(), Math::max);
            try {
              threeAtOnce.await(); // Fails the test by its timeout if fewer run at once.
            } catch (Exception e) {
              throw new IllegalStateException(e);
            } finally {
              atOnce.decrementAndGet();
              all.countDown();
            }
          });
    }
    all.await();
    assertThat(maximum).hasValueLessThanOrEqualTo(3);
    assertThat(pool.threads()).isEqualTo(3);
  }

  /** A worker that goes idle competes with submitters for the lock. */
  @Test
  void losesNoWakeUpUnderContention() throws Exception {
    WorkerPool pool = new WorkerPool("t", 3, LONG_IDLE);
    AtomicInteger ran = new AtomicInteger();
    List<Thread> submitters = new ArrayList<>();
    for (int g = 0; g < 4; g++) {
      Thread submitter =
          new Thread(
              () -> {
                for (int i = 0; i < 20_000; i++) {
                  CountDownLatch done = new CountDownLatch(1);
                  pool.execute(
                      () -> {
                        ran.incrementAndGet();
                        done.countDown();
                      });
                  try {
                    done.await();
                  } catch (InterruptedException e) {
                    return;
                  }
                }
              });
      submitters.add(submitter);
      submitter.start();
    }
    for (Thread submitter : submitters) {
      submitter.join();
    }
    assertThat(ran).hasValue(80_000);
  }

  @Test
  void idleThreadsExit() {
    WorkerPool pool = new WorkerPool("t", 4, TimeUnit.MILLISECONDS.toNanos(20));
    AtomicInteger ran = new AtomicInteger();
    for (int i = 0; i < 4; i++) {
      pool.execute(ran::incrementAndGet);
    }
    await().until(() -> pool.threads() == 0);
    assertThat(ran).hasValue(4);
    pool.execute(ran::incrementAndGet);
    await().until(() -> ran.get() == 5);
  }

  /** A reused worker can run its task and exit before {@code execute} has returned. */
  @Test
  void losesNoTaskWhileThreadsStartAndExit() throws Exception {
    WorkerPool pool = new WorkerPool("t", 2, 1);
    AtomicInteger submitted = new AtomicInteger();
    AtomicInteger ran = new AtomicInteger();
    int submitters = 4;
    int each = 500_000;
    Runnable submit =
        () -> {
          for (int i = 0; i < each; i++) {
            // Keep the backlog short, because workers exit only when it is empty.
            if (submitted.incrementAndGet() - ran.get() > 500) {
              Thread.yield();
            }
            pool.execute(ran::incrementAndGet);
          }
        };
    List<Future<?>> results = new ArrayList<>();
    for (int t = 0; t < submitters; t++) {
      results.add(CompletableFuture.runAsync(submit, task -> new Thread(task).start()));
    }
    for (Future<?> result : results) {
      result.get();
    }
    await().until(() -> ran.get() == submitters * each);
    await().until(() -> pool.threads() == 0);
  }

  @Test
  void failingOrInterruptedTaskDoesNotAffectOthers() throws Exception {
    WorkerPool pool = new WorkerPool("t", 1, LONG_IDLE);
    CountDownLatch after = new CountDownLatch(1);
    pool.execute(
        () -> {
          Thread.currentThread().interrupt();
          throw new IllegalStateException("expected by the test");
        });
    await().until(() -> pool.idleThreads() == 1);
    pool.execute(after::countDown);
    after.await();
    assertThat(pool.threads()).isEqualTo(1);
  }
}
