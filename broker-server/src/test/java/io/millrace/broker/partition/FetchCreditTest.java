package io.millrace.broker.partition;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Arrays;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Tests {@code deliverUpTo} for records that earlier responses sent. */
class FetchCreditTest {

  private static long[] deliverUpTo(FetchParams.Target... targets) {
    long inFlight = Arrays.stream(targets).mapToLong(target -> target.records().inFlight()).sum();
    return FetchCredit.deliverUpTo(
        new FetchParams(
            List.of(targets),
            "",
            1,
            100,
            0,
            new FetchParams.Window(10, inFlight),
            new FetchParams.Window(100, 0)));
  }

  private static FetchParams.Target partition(long position, long inFlight) {
    return new FetchParams.Target(
        null, position, 0, 100, new FetchParams.Window(Long.MAX_VALUE, inFlight), 0, -1);
  }

  @Test
  void assumesOtherPartitionsHaveDeliveredEverything() {
    assertThat(deliverUpTo(partition(100, 46), partition(200, 9))).containsExactly(54 + 1, 191);
    assertThat(deliverUpTo(partition(100, 46))).containsExactly(54 + 10);
    assertThat(deliverUpTo(partition(200, 9))).containsExactly(191 + 9);
  }

  @Test
  void assignsLimitInRequestOrderWhenAllAreBlocked() {
    assertThat(deliverUpTo(partition(100, 46), partition(200, 20))).containsExactly(54 + 10, 180);
    assertThat(deliverUpTo(partition(100, 12), partition(200, 10))).containsExactly(88 + 10, 190);
  }
}
