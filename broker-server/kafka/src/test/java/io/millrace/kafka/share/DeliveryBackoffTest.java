package io.millrace.kafka.share;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class DeliveryBackoffTest {

  private static final long LEASE = 10;

  private final DeliveryBackoff backoff = new DeliveryBackoff();

  @Test
  void memberThatNeverAcknowledgesWaitsTwiceAsLongEachTime() {
    assertThat(fetchOncePerLease(0, 1000)).containsExactly(0L, 20L, 60L, 140L, 300L, 620L);
  }

  @Test
  void memberMayFetchAheadUntilItsFirstLeaseExpires() {
    for (long now = 0; now < LEASE; now++) {
      assertThat(backoff.allowsDelivery(now, LEASE)).isTrue();
      backoff.delivered(now, LEASE);
    }
    assertThat(backoff.allowsDelivery(LEASE, LEASE)).isFalse();
  }

  @Test
  void acknowledgementEndsTheWaitAndItsGrowth() {
    fetchOncePerLease(0, 1000);
    backoff.acknowledged();
    assertThat(fetchOncePerLease(1000, 1100)).containsExactly(1000L, 1020L, 1060L);
  }

  /** Returns the times of the fetches that got records. */
  private List<Long> fetchOncePerLease(long fromMillis, long untilMillis) {
    List<Long> deliveries = new ArrayList<>();
    for (long now = fromMillis; now < untilMillis; now += LEASE) {
      if (backoff.allowsDelivery(now, LEASE)) {
        backoff.delivered(now, LEASE);
        deliveries.add(now);
      }
    }
    return deliveries;
  }
}
