package io.millrace.client.internal.produce;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.function.IntUnaryOperator;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class SendWindowTest {
  private static final long MILLI = 1_000_000;

  private final SendWindow window = new SendWindow();
  private long now;

  /** Fills the window, lets the broker take its time, and returns the number of batches. */
  private int round(IntUnaryOperator millisForBatches) {
    List<Object> batches = new ArrayList<>();
    while (window.nextSendNanos(now) <= now) {
      batches.add(new Object());
      window.sent(batches.get(batches.size() - 1), now);
    }
    long elapsed = millisForBatches.applyAsInt(batches.size()) * MILLI;
    now += elapsed;
    batches.forEach(batch -> window.acknowledged(batch, elapsed, now));
    return batches.size();
  }

  private int afterRounds(int rounds, IntUnaryOperator millisForBatches) {
    IntStream.range(1, rounds).forEach(each -> round(millisForBatches));
    return round(millisForBatches);
  }

  @Test
  void growsOnALongLink() {
    assertThat(afterRounds(10, batches -> 80 + batches / 100)).isEqualTo(SendWindow.MAX_BATCHES);
  }

  @Test
  void staysSmallWhileEachBatchDelaysTheOthers() {
    afterRounds(10, batches -> 2);
    assertThat(afterRounds(6, batches -> 3 * batches)).isEqualTo(SendWindow.MIN_BATCHES);
    for (int i = 0; i < 2000; i++) {
      assertThat(round(batches -> 3 * batches)).isLessThanOrEqualTo(2 * SendWindow.MIN_BATCHES);
    }
  }

  @Test
  void growsAgainAfterTheLinkHasBecomeLonger() {
    afterRounds(10, batches -> 2);
    assertThat(afterRounds(150, batches -> 80)).isGreaterThanOrEqualTo(SendWindow.MAX_BATCHES);
  }

  @Test
  void stuckBatchesStopCountingButSlowOnesDoNot() {
    round(batches -> 2);
    while (window.nextSendNanos(now) <= now) {
      window.sent(new Object(), now);
    }
    assertThat(window.nextSendNanos(now)).isEqualTo(now + BatchScheduler.MAX_BUSY_WAIT_NANOS);
    window.acknowledged(new Object(), 600 * MILLI, now);
    assertThat(window.nextSendNanos(now + BatchScheduler.STALL_NANOS))
        .isGreaterThan(now + 600 * MILLI);
  }
}
