package io.millrace.tools.bench;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.tools.FakeProducer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class StaleCheckTest {
  private final StaleCheck check = new StaleCheck();

  /** The new leader's first ack has term 5 and offset 50, and arrives at time 1000. */
  @ParameterizedTest(name = "{0}")
  @CsvSource({
    "new term,                         5, 51, 1090, false, 0, 0",
    "committed before the election,    4, 11,  505, false, 1, 0",
    "sent after the new leader's ack,  4, 49, 1001, false, 0, 1",
    "offset used by the new leader,    4, 50,  505, false, 0, 1",
    "deduplicated retry,               4, 11,  505, true,  0, 0"
  })
  void classifiesAcks(
      String name, long term, long offset, long sent, boolean duplicate, long late, long stale) {
    check.onAck(FakeProducer.metadata(10, 4, false), 495, 500);
    check.onAck(FakeProducer.metadata(50, 5, false), 600, 1_000);

    check.onAck(FakeProducer.metadata(offset, term, duplicate), sent, 1_500);

    assertThat(check.lateAcks()).isEqualTo(late);
    assertThat(check.staleAcks()).isEqualTo(stale);
  }

  @Test
  void probeAckIsValidOnlyInANewTerm() {
    check.onProbeAck(6, 4);
    assertThat(check.staleAcks()).isZero();

    check.onProbeAck(4, 4);
    assertThat(check.staleAcks()).isOne();
  }
}
