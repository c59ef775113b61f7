package io.millrace.kafka.records;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.partition.state.BatchId;
import java.util.List;
import org.junit.jupiter.api.Test;

class UnknownProducersTest {
  private final UnknownProducers producers = new UnknownProducers();

  private static BatchId batch(int sequence) {
    return new BatchId(7, (short) 0, sequence, sequence);
  }

  @Test
  void afterAFailoverOnlyARetryMayResume() {
    assertThat(producers.mayResume("t", 0, batch(5), 2)).isFalse();
    producers.rejected("t", 0, batch(5));

    assertThat(producers.mayResume("t", 0, batch(6), 2)).isFalse();
    assertThat(producers.mayResume("t", 0, batch(5), 2)).isTrue();
  }

  @Test
  void theFirstLeaderResumesAtOnceUnlessItHasRejectedABatch() {
    assertThat(producers.mayResume("t", 0, batch(1), 1)).isTrue();
    producers.rejected("t", 0, batch(0));

    assertThat(producers.mayResume("t", 0, batch(1), 1)).isFalse();
  }

  @Test
  void aPipelinedRetryDoesNotOvertakeTheRetryBeforeIt() {
    List.of(0, 1, 0).forEach(sequence -> producers.rejected("t", 0, batch(sequence)));

    assertThat(producers.mayResume("t", 0, batch(1), 2)).isFalse();
  }
}
