package io.millrace.tools.fault.torture.checker;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.common.TopicPartition;
import org.junit.jupiter.api.Test;

class CheckerTest {

  private static final TopicPartition A = new TopicPartition("t", 0);
  private static final TopicPartition B = new TopicPartition("t", 1);

  private final Checker checker = new Checker();

  @Test
  void detectsReplacedRecord() {
    checker.observed(A, 7, new byte[] {1});
    checker.observed(A, 7, new byte[] {1});
    checker.observed(B, 7, new byte[] {2});
    assertThat(checker.violations()).isEmpty();

    checker.observed(A, 7, new byte[] {2});
    assertThat(checker.violations())
        .containsExactly("CHANGED: t-0 had two different records at offset 7");
  }

  @Test
  void latestMayMissOnlyConcurrentAcks() {
    long known = checker.highWatermark(A);
    checker.acked(A, 0);
    checker.latest(A, known, 0);
    assertThat(checker.violations()).isEmpty();

    checker.latest(A, checker.highWatermark(A), 0);
    assertThat(checker.violations())
        .containsExactly("STALE: latest of t-0 was 0 after it had reached 1");
  }

  @Test
  void latestMustNotDecrease() {
    checker.latest(A, checker.highWatermark(A), 5);
    checker.latest(A, checker.highWatermark(A), 4);
    assertThat(checker.violations()).singleElement().asString().startsWith("STALE");
  }

  @Test
  void commitsMustNeitherSkipNorRewind() {
    checker.acked(A, 2);
    checker.processed(A, 0);
    checker.processed(A, 2);
    checker.committed(A, 1);
    assertThat(checker.violations()).isEmpty();
    assertThat(checker.isFullyProcessed(A)).isFalse();

    checker.committed(A, 2);
    checker.committed(A, 1);
    assertThat(checker.violations())
        .containsExactly(
            "GAP: the group committed offset 2 of t-0 without processing 1",
            "REWOUND: the committed offset of t-0 fell from 2 to 1");
  }
}
