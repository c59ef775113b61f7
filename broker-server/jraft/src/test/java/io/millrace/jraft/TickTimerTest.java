package io.millrace.jraft;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.pools.WorkerPool;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.Test;

class TickTimerTest {

  private static final int TICK_MILLIS = 5;
  private static final int LONG_TICKS = 4;

  private final AtomicInteger runs = new AtomicInteger();
  private final WorkerPool workers = new WorkerPool("timer-test", 4);
  private final Executor counting =
      task -> {
        runs.incrementAndGet();
        workers.execute(task);
      };
  private final TickTimer timer = new TickTimer("ticks-test", TICK_MILLIS, counting);

  @Test
  void neverStartsEarly() throws Exception {
    for (int delay : new int[] {0, 1, 7, 40, 210}) {
      long begin = System.nanoTime();
      CountDownLatch done = new CountDownLatch(1);
      timer.schedule(done::countDown, delay, TimeUnit.MILLISECONDS, LONG_TICKS);
      done.await();
      assertThat(System.nanoTime() - begin)
          .isGreaterThanOrEqualTo(TimeUnit.MILLISECONDS.toNanos(delay));
    }
  }

  @Test
  void laterTaskDoesNotDelayEarlierOne() throws Exception {
    timer.schedule(() -> {}, 1, TimeUnit.HOURS, LONG_TICKS);
    CountDownLatch done = new CountDownLatch(1);
    timer.schedule(done::countDown, 10, TimeUnit.MILLISECONDS, LONG_TICKS);
    done.await();
  }

  /** 400 heartbeats spread over 40 ms fall due at two or three long ticks. */
  @Test
  void longDelaysShareTicksAndRuns() throws Exception {
    int tasks = 400;
    List<Long> times = Collections.synchronizedList(new ArrayList<>());
    CountDownLatch done = new CountDownLatch(tasks);
    for (int i = 0; i < tasks; i++) {
      timer.schedule(
          () -> {
            times.add(System.nanoTime());
            done.countDown();
          },
          TickTimer.LONG_DELAY_MILLIS * 1000 + i * 100L,
          TimeUnit.MICROSECONDS,
          LONG_TICKS);
    }
    done.await();
    int fullRuns = tasks / TickTimer.TASKS_PER_RUN;
    // Allow one partial chunk per tick, and extra ticks if scheduling is slow.
    assertThat(runs.get()).isBetween(fullRuns, fullRuns + 25);
  }

  @Test
  void cancelsOnlyBeforeStart() throws Exception {
    AtomicInteger ran = new AtomicInteger();
    // This timer hands its due task to the test, so the task cannot start before it is cancelled.
    CompletableFuture<Runnable> due = new CompletableFuture<>();
    TickTimer held = new TickTimer("ticks-held", TICK_MILLIS, due::complete);
    TickTimer.Task cancelled =
        held.schedule(ran::incrementAndGet, 0, TimeUnit.MILLISECONDS, LONG_TICKS);
    Runnable chunk = due.get();
    assertThat(cancelled.cancel(true)).isTrue();
    assertThat(cancelled.cancel(true)).isFalse();
    assertThat(cancelled.isCancelled()).isTrue();
    assertThat(cancelled.isStarted()).isFalse();

    CountDownLatch inside = new CountDownLatch(1);
    CountDownLatch go = new CountDownLatch(1);
    TickTimer.Task started =
        timer.schedule(
            () -> {
              inside.countDown();
              try {
                go.await();
              } catch (InterruptedException e) {
                throw new IllegalStateException(e);
              }
              ran.addAndGet(10);
            },
            0,
            TimeUnit.MILLISECONDS,
            LONG_TICKS);
    inside.await();
    assertThat(started.isStarted()).isTrue();
    assertThat(started.cancel(true)).isFalse();
    go.countDown();
    started.get();
    assertThat(started.isDone()).isTrue();
    chunk.run();
    assertThat(ran).hasValue(10);
  }

  /** A heartbeat timer task still holds the lock that sending the heartbeat needs. */
  @Test
  void deferredActionRunsAfterTaskOnSameThread() throws Exception {
    assertThat(TickTimer.afterThisTask(() -> {})).as("outside a timer task").isFalse();
    List<String> order = Collections.synchronizedList(new ArrayList<>());
    CountDownLatch done = new CountDownLatch(2);
    for (int i = 1; i <= 2; i++) {
      int task = i;
      timer.schedule(
          () -> {
            Thread thread = Thread.currentThread();
            assertThat(
                    TickTimer.afterThisTask(
                        () -> {
                          order.add("left by " + task + " " + (Thread.currentThread() == thread));
                          done.countDown();
                          throw new IllegalStateException("contained");
                        }))
                .isTrue();
            order.add("task " + task);
          },
          TickTimer.LONG_DELAY_MILLIS,
          TimeUnit.MILLISECONDS,
          LONG_TICKS);
    }
    done.await();
    assertThat(order).containsSubsequence("task 1", "left by 1 true");
    assertThat(order).containsSubsequence("task 2", "left by 2 true");
  }

  /** Heartbeat senders use this to batch the heartbeats of all groups. */
  @Test
  void endOfTickActionRunsAfterAllTasks() throws Exception {
    assertThat(TickTimer.atEndOfTick(() -> {})).as("outside a timer task").isFalse();
    // Repeat if the tasks did not share a tick.
    await()
        .untilAsserted(
            () -> {
              List<String> order = Collections.synchronizedList(new ArrayList<>());
              CountDownLatch done = new CountDownLatch(1);
              for (int i = 1; i <= 3; i++) {
                int task = i;
                timer.schedule(
                    () -> {
                      order.add("task " + task);
                      TickTimer.afterThisTask(() -> order.add("after task " + task));
                      if (task == 1) {
                        TickTimer.atEndOfTick(
                            () -> {
                              order.add("end");
                              done.countDown();
                            });
                      }
                    },
                    TickTimer.LONG_DELAY_MILLIS,
                    TimeUnit.MILLISECONDS,
                    100);
              }
              done.await();
              assertThat(order)
                  .containsExactly(
                      "task 1",
                      "after task 1",
                      "task 2",
                      "after task 2",
                      "task 3",
                      "after task 3",
                      "end");
            });
  }

  @Test
  void rejectsEndOfTickActionWhenTickSpansThreads() throws Exception {
    int tasks = TickTimer.TASKS_PER_RUN + 1;
    // Repeat if the tasks did not share a tick.
    await()
        .untilAsserted(
            () -> {
              List<Boolean> taken = Collections.synchronizedList(new ArrayList<>());
              CountDownLatch done = new CountDownLatch(tasks);
              for (int i = 0; i < tasks; i++) {
                timer.schedule(
                    () -> {
                      taken.add(TickTimer.atEndOfTick(() -> {}));
                      done.countDown();
                    },
                    TickTimer.LONG_DELAY_MILLIS,
                    TimeUnit.MILLISECONDS,
                    100);
              }
              done.await();
              assertThat(taken).containsOnly(false);
            });
  }

  /** A repeating task always runs slightly late, so rounding up would skip a tick. */
  @Test
  void roundingToNearestTickPreservesPeriod() {
    long millis = 1_000_000;
    assertThat(timer.tickOf(250 * millis, 50, false)).isEqualTo(50);
    assertThat(timer.tickOf(250 * millis + 1, 50, false)).isEqualTo(100);
    assertThat(timer.tickOf(250 * millis + 1, 50, true)).isEqualTo(50);
    assertThat(timer.tickOf(374 * millis, 50, true)).isEqualTo(50);
    assertThat(timer.tickOf(375 * millis, 50, true)).isEqualTo(100);
    // A short delay is never rounded down.
    assertThat(timer.tickOf(250 * millis + 1, 1, true)).isEqualTo(51);
  }

  @Test
  void failingTaskDoesNotAffectOthers() {
    AtomicInteger ran = new AtomicInteger();
    for (int i = 0; i < 20; i++) {
      boolean fails = i % 2 == 0;
      timer.schedule(
          () -> {
            ran.incrementAndGet();
            if (fails) {
              throw new IllegalStateException("expected by the test");
            }
          },
          10,
          TimeUnit.MILLISECONDS,
          LONG_TICKS);
    }
    await().until(() -> ran.get() == 20);
  }
}
