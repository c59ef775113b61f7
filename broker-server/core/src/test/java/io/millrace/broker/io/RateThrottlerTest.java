package io.millrace.broker.io;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;

class RateThrottlerTest {

  private long now = 1_000;
  private final RateThrottler throttler =
      new RateThrottler(1_000_000, () -> now, nanos -> now += nanos);

  @Test
  void limitsByteRate() throws IOException {
    for (int i = 0; i < 100; i++) {
      throttler.await(50_000, () -> false);
    }
    // The first read does not wait, which leaves 99.
    assertThat(now - 1_000).isEqualTo(99L * 50_000_000);
  }

  @Test
  void idleTimeAllowsNoBurst() throws IOException {
    throttler.await(1, () -> false);
    now += 60_000_000_000L;
    long start = now;
    throttler.await(1_000_000, () -> false);
    assertThat(now).isEqualTo(start);
    throttler.await(1, () -> false);
    assertThat(now - start).isEqualTo(1_000_000_000L);
  }

  @Test
  void cancellationEndsWait() throws IOException {
    long start = now;
    throttler.await(1_000_000_000L, () -> false);
    throttler.await(1, () -> now - start >= 2_000_000_000L);
    assertThat(now - start).isBetween(2_000_000_000L, 2_100_000_000L);
  }

  @Test
  void callersShareRate() throws Exception {
    long perSecond = 10_000_000;
    RateThrottler shared = RateThrottler.ofSystem(perSecond);
    ExecutorService threads = Executors.newFixedThreadPool(2);
    long start = System.nanoTime();
    List<Future<?>> users = new ArrayList<>();
    for (int user = 0; user < 2; user++) {
      users.add(
          threads.submit(
              () -> {
                for (int i = 0; i < 10; i++) {
                  shared.await(100_000, () -> false);
                }
                return null;
              }));
    }
    for (Future<?> user : users) {
      user.get();
    }
    threads.shutdown();
    // The first caller does not wait.
    assertThat(System.nanoTime() - start)
        .isGreaterThanOrEqualTo(19 * 100_000L * 1_000_000_000L / perSecond);
  }

  @Test
  void anInterruptEndsTheReading() throws IOException {
    RateThrottler interrupted =
        new RateThrottler(
            1,
            () -> 0,
            nanos -> {
              throw new InterruptedException();
            });
    interrupted.await(1, () -> false);
    assertThatThrownBy(() -> interrupted.await(1, () -> false))
        .isInstanceOf(InterruptedIOException.class);
    assertThat(Thread.interrupted()).isTrue();
    assertThatThrownBy(() -> new RateThrottler(0, () -> 0, nanos -> {}))
        .hasMessage("bytesPerSecond is 0, must be positive");
  }
}
