package io.millrace.tools.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;

class ThrottlerTest {
  private final AtomicLong now = new AtomicLong(5);
  private final List<Long> slept = new ArrayList<>();

  private Throttler throttler(double perSecond) {
    return new Throttler(
        perSecond,
        now::get,
        until -> {
          slept.add(until - 5);
          now.set(Math.max(now.get(), until));
        });
  }

  private static long millis(long millis) {
    return TimeUnit.MILLISECONDS.toNanos(millis);
  }

  @Test
  void recordsAreDueEvenly() throws InterruptedException {
    Throttler throttler = throttler(100);

    for (int i = 0; i < 4; i++) {
      throttler.await();
    }

    assertThat(slept).containsExactly(0L, millis(10), millis(20), millis(30));
  }

  @Test
  void restartsScheduleAfterLongStall() throws InterruptedException {
    Throttler throttler = throttler(100);
    throttler.await();
    now.addAndGet(millis(3_000));

    throttler.await();
    throttler.await();

    assertThat(slept).containsExactly(0L, millis(3_000), millis(3_010));
  }

  @Test
  void catchesUpAfterShortStall() throws InterruptedException {
    Throttler throttler = throttler(100);
    throttler.await();
    now.addAndGet(millis(500));

    throttler.await();
    throttler.await();

    assertThat(slept).containsExactly(0L, millis(10), millis(20));
  }

  @Test
  void openLoopKeepsTheSchedule() throws InterruptedException {
    Throttler throttler = throttler(100);
    assertThat(throttler.awaitOpenLoop()).isEqualTo(5);
    now.addAndGet(millis(3_000));

    assertThat(throttler.awaitOpenLoop()).isEqualTo(5 + millis(10));
    assertThat(throttler.awaitOpenLoop()).isEqualTo(5 + millis(20));
  }

  @Test
  void withoutARateNothingWaits() throws InterruptedException {
    Throttler throttler = throttler(0);
    throttler.await();
    now.set(77);

    assertThat(throttler.awaitOpenLoop()).isEqualTo(77);
    assertThat(slept).isEmpty();
  }
}
