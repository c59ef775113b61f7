package io.millrace.broker.replica.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class ReplicaSlotTest {

  private final ReplicaSlot slot = new ReplicaSlot(null, null, null);

  @Test
  void backoffResetsOnlyAfterLongUptime() {
    assertThat(LongStream.generate(slot.restartBackoff::nextMillis).limit(8))
        .containsExactly(500L, 1000L, 2000L, 4000L, 8000L, 16_000L, 30_000L, 30_000L);
    slot.recordUptime(5_000);
    assertThat(slot.restartBackoff.nextMillis()).isEqualTo(30_000);
    slot.recordUptime(60_000);
    assertThat(slot.restartBackoff.nextMillis()).isEqualTo(500);
  }
}
