package io.millrace.client.internal.util;

import io.millrace.client.MillraceClient;
import io.millrace.client.Records;
import io.millrace.client.fake.FakeCluster;
import java.time.Duration;
import java.util.concurrent.Callable;
import java.util.concurrent.locks.LockSupport;
import org.awaitility.Awaitility;

/**
 * Moves the time of a client and its fake cluster forward. Real time passes as well, and a call
 * that blocks the application, such as {@code poll}, still waits in real time.
 *
 * <p>A JVM has only one {@link Ticks}, so a JUnit class that uses this must be {@code @Isolated}.
 * Properties always run alone.
 */
public record ManualClock(FakeCluster cluster, MillraceClient client) {

  /** Skips some time, and wakes the threads whose timers may now be due. */
  public void advance(Duration time) {
    Ticks.advance(time.toNanos());
    cluster.later(0, () -> {});
    Records.context(client).connections().execute(() -> {});
    Thread[] threads = new Thread[2 * Thread.activeCount()];
    int count = Thread.enumerate(threads);
    for (int i = 0; i < count; i++) {
      if (threads[i].getName().startsWith("millrace-")) {
        LockSupport.unpark(threads[i]);
      }
    }
  }

  /** Waits for a condition, and skips one step of time whenever it does not hold. */
  public void advanceUntil(Duration step, Callable<Boolean> condition) {
    Awaitility.await()
        .pollInSameThread()
        .pollInterval(Duration.ofMillis(2))
        .until(
            () -> {
              boolean met = condition.call();
              if (!met) {
                advance(step);
              }
              return met;
            });
  }
}
