package io.millrace.tools.dlq;

import static org.assertj.core.api.Assertions.assertThatCode;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.CommittedOffset;
import io.millrace.client.TopicPartition;
import io.millrace.client.consumer.OffsetSpan;
import io.millrace.tools.CommandFailure;
import java.util.List;
import org.junit.jupiter.api.Test;

class DeadLettersTest {
  private static final TopicPartition PARTITION = new TopicPartition("t.g.dlq", 0);

  @Test
  void marksThatABrokerHasNotKeptAreAFailure() {
    List<OffsetSpan> dealtWith = List.of(new OffsetSpan(3, 5), new OffsetSpan(8, 10));

    assertThatCode(
            () ->
                DeadLetters.requireMarked(
                    PARTITION,
                    dealtWith,
                    new CommittedOffset(5, List.of(new OffsetSpan(7, 10)), "")))
        .doesNotThrowAnyException();
    assertThatThrownBy(
            () ->
                DeadLetters.requireMarked(
                    PARTITION, dealtWith, new CommittedOffset(5, List.of(), "")))
        .isInstanceOf(CommandFailure.class)
        .hasMessageStartingWith("2 letters of t.g.dlq-0 could not be marked");
    assertThatThrownBy(() -> DeadLetters.requireMarked(PARTITION, dealtWith, null))
        .hasMessageStartingWith("4 letters");
  }
}
