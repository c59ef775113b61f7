package io.millrace.client.internal.group;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import io.millrace.client.admin.ProcessedRange;
import java.util.List;
import java.util.stream.LongStream;
import org.junit.jupiter.api.Test;

class PartitionProgressTest {

  private static PartitionProgress from(long committed, ProcessedRange... above) {
    return new PartitionProgress(new ProcessedOffsets(committed, List.of(above)), 100);
  }

  private static void take(PartitionProgress progress, long... offsets) {
    for (long offset : offsets) {
      progress.take(offset);
    }
  }

  @Test
  void previewsTheProgressOfATransactionWithoutChangingIt() {
    PartitionProgress progress = from(10, new ProcessedRange(40, 50));
    take(progress, 10, 20, 21, 30);
    ProcessedOffsets before = progress.current();

    assertThat(progress.currentWith(List.of(10L, 20L, 30L)))
        .isEqualTo(
            new ProcessedOffsets(
                21, List.of(new ProcessedRange(22, 31), new ProcessedRange(40, 50))));
    assertThat(progress.current()).isEqualTo(before);
  }

  @Test
  void commitsTheOldestOpenOffsetAndRangesAboveIt() {
    PartitionProgress progress = from(10);
    take(progress, 10, 11, 12, 13, 14);
    progress.done(11);
    progress.done(12);
    progress.done(14);

    assertThat(progress.current())
        .isEqualTo(
            new ProcessedOffsets(
                10, List.of(new ProcessedRange(11, 13), new ProcessedRange(14, 15))));

    progress.done(10);
    assertThat(progress.current())
        .isEqualTo(new ProcessedOffsets(13, List.of(new ProcessedRange(14, 15))));
    progress.done(13);
    assertThat(progress.current()).isEqualTo(new ProcessedOffsets(15, List.of()));
  }

  @Test
  void gapsCountAsDone() {
    PartitionProgress progress = from(0);
    take(progress, 3, 1_000_000);
    progress.done(1_000_000);
    assertThat(progress.current())
        .isEqualTo(new ProcessedOffsets(3, List.of(new ProcessedRange(4, 1_000_001))));
    progress.done(3);
    assertThat(progress.committed()).isEqualTo(1_000_001);
    progress.skipTo(1_000_500);
    assertThat(progress.committed()).isEqualTo(1_000_500);
  }

  @Test
  void inheritedRangesStayInEveryCommit() {
    PartitionProgress progress = from(5, new ProcessedRange(6, 8), new ProcessedRange(20, 30));
    assertThat(progress.isInherited(5)).isFalse();
    assertThat(progress.isInherited(7)).isTrue();
    assertThat(progress.isInherited(29)).isTrue();
    assertThat(progress.isInherited(30)).isFalse();
    assertThat(progress.current())
        .isEqualTo(
            new ProcessedOffsets(5, List.of(new ProcessedRange(6, 8), new ProcessedRange(20, 30))));

    progress.take(5);
    assertThat(progress.position()).isEqualTo(8);
    progress.take(8);
    progress.done(8);
    assertThat(progress.current())
        .isEqualTo(
            new ProcessedOffsets(5, List.of(new ProcessedRange(6, 9), new ProcessedRange(20, 30))));
    progress.done(5);
    assertThat(progress.current())
        .isEqualTo(new ProcessedOffsets(9, List.of(new ProcessedRange(20, 30))));
  }

  @Test
  void inheritedRangeAtThePositionAdvancesIt() {
    PartitionProgress progress = from(5, new ProcessedRange(5, 8), new ProcessedRange(8, 9));
    assertThat(progress.position()).isEqualTo(9);
    assertThat(progress.current()).isEqualTo(new ProcessedOffsets(9, List.of()));
  }

  @Test
  void skipIntoAnInheritedRangeMovesPastIt() {
    PartitionProgress progress = from(0, new ProcessedRange(10, 20), new ProcessedRange(40, 50));
    progress.skipTo(15);
    assertThat(progress.current())
        .isEqualTo(new ProcessedOffsets(20, List.of(new ProcessedRange(40, 50))));
  }

  @Test
  void takesNoMoreRecordsAtTheRangeLimit() {
    PartitionProgress progress = new PartitionProgress(new ProcessedOffsets(0, List.of()), 3);
    take(progress, 0, 1, 2);
    assertThat(progress.mayTake()).isFalse();
    progress.done(1);
    assertThat(progress.mayTake()).isTrue();
  }

  /** With the maximum number of inherited ranges, the first gap must still be processed. */
  @Test
  void makesProgressFromAFullCommit() {
    PartitionProgress progress =
        new PartitionProgress(
            new ProcessedOffsets(0, List.of(new ProcessedRange(2, 3), new ProcessedRange(4, 5))),
            2);
    assertThat(progress.mayTake()).isTrue();
    progress.take(0);
    assertThat(progress.mayTake()).isFalse();
    progress.done(0);
    progress.take(1);
    assertThat(progress.current().above()).hasSize(2);
    progress.done(1);
    assertThat(progress.current())
        .isEqualTo(new ProcessedOffsets(3, List.of(new ProcessedRange(4, 5))));
  }

  @Test
  void reopensRecordsOnlyWithinTheRangeLimit() {
    PartitionProgress progress = new PartitionProgress(new ProcessedOffsets(0, List.of()), 2);
    for (long offset = 0; offset < 8; offset++) {
      progress.take(offset);
      progress.done(offset);
    }
    assertThat(progress.reopen(List.of(0L, 2L, 4L))).isFalse();
    assertThat(progress.current()).isEqualTo(new ProcessedOffsets(8, List.of()));
    assertThat(progress.reopen(List.of(2L, 5L, 6L, 7L))).isTrue();
    assertThat(progress.current())
        .isEqualTo(new ProcessedOffsets(2, List.of(new ProcessedRange(3, 5))));
  }

  @Test
  void largeCommitSendsOnlyTheChangedRangesInParts() {
    List<ProcessedRange> ranges =
        LongStream.range(1, 2_501).mapToObj(i -> new ProcessedRange(2 * i, 2 * i + 1)).toList();
    var progress = new ProcessedOffsets(1, ranges);

    assertThat(progress.commitsAfter(new ProcessedOffsets(0, ranges.subList(0, 700))))
        .containsExactly(
            new ProcessedOffsets(1, ranges.subList(700, 1_700)),
            new ProcessedOffsets(1, ranges.subList(1_700, 2_500)));
    assertThat(progress.commitsAfter(new ProcessedOffsets(0, ranges)))
        .containsExactly(new ProcessedOffsets(1, List.of()));
  }

  @Test
  void nothingIsTakenTwice() {
    PartitionProgress progress = from(0, new ProcessedRange(5, 6));
    progress.take(0);
    assertThatThrownBy(() -> progress.take(0)).isInstanceOf(IllegalArgumentException.class);
    assertThatThrownBy(() -> progress.take(5)).isInstanceOf(IllegalArgumentException.class);
    assertThat(progress.done(0)).isTrue();
    assertThat(progress.done(0)).isFalse();
  }
}
