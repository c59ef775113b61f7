package io.millrace.inspect;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import java.util.List;
import org.junit.jupiter.api.Test;

class DeadLettersTest {
  private static final TopicPartition PARTITION = new TopicPartition("t.g.dlq", 0);

  @Test
  void failsIfTheBrokerDroppedRanges() {
    List<ProcessedRange> dealtWith = List.of(new ProcessedRange(3, 5), new ProcessedRange(8, 10));

    assertThatCode(
            () ->
                DeadLetters.requireMarked(
                    PARTITION,
                    dealtWith,
                    new CommittedOffset(5, List.of(new ProcessedRange(7, 10)), "")))
        .doesNotThrowAnyException();
    assertThatThrownBy(
            () ->
                DeadLetters.requireMarked(
                    PARTITION, dealtWith, new CommittedOffset(5, List.of(), "")))
        .isInstanceOf(MillraceException.class)
        .hasMessageStartingWith("REJECTED: 2 dead letters of t.g.dlq/0 could not be marked");
    assertThatThrownBy(() -> DeadLetters.requireMarked(PARTITION, dealtWith, null))
        .hasMessageStartingWith("REJECTED: 4 dead letters");
  }
}
