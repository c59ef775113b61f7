package io.millrace.broker.replica.compaction;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.log.SegmentSummary;
import io.millrace.broker.partition.message.CleanPoint;
import io.millrace.protocol.message.CompactedInfo;
import io.millrace.protocol.message.TopicSettings;
import java.util.List;
import org.junit.jupiter.api.Test;

class CompactionPolicyTest {

  /** Each has 100 bytes, 10 offsets and 10 seconds. The first is compacted and the last active. */
  private static final List<SegmentSummary> SEGMENTS =
      List.of(segment(0), segment(1), segment(2), segment(3));

  private final TopicSettings.Builder settings =
      TopicSettings.newBuilder().setTombstoneRetentionMillis(500).setMinDirtyRatio(0.5);
  private long now = 40_000;

  @Test
  void waitsUntilTheClosedCommittedSegmentsAreAsLargeAsTheFile() {
    assertThat(policy().endOffset(file(200), SEGMENTS, 40, false)).isEqualTo(30);
    assertThat(policy().endOffset(file(201), SEGMENTS, 40, false)).isEqualTo(10);
    assertThat(policy().endOffset(file(201), SEGMENTS, 40, true)).isEqualTo(30);
    assertThat(policy().endOffset(file(100), SEGMENTS, 29, false)).isEqualTo(20);
  }

  @Test
  void minLagProtectsNewRecordsEvenWhenSpaceIsLow() {
    settings.setMinCompactionLagMillis(9001);
    assertThat(policy().endOffset(file(0), SEGMENTS, 40, true)).isEqualTo(20);
    now++;
    assertThat(policy().endOffset(file(0), SEGMENTS, 40, true)).isEqualTo(30);
  }

  @Test
  void lowerDirtyRatioCompactsSooner() {
    settings.setMinDirtyRatio(0.01);
    assertThat(policy().endOffset(file(19_800), SEGMENTS, 40, false)).isEqualTo(30);
    assertThat(policy().endOffset(file(19_801), SEGMENTS, 40, false)).isEqualTo(10);
  }

  @Test
  void maxLagOverridesTheDirtyRatio() {
    settings.setMaxCompactionLagMillis(30_001);
    assertThat(policy().endOffset(file(1000), SEGMENTS, 40, false)).isEqualTo(10);
    now++;
    assertThat(policy().endOffset(file(1000), SEGMENTS, 40, false)).isEqualTo(30);
  }

  @Test
  void tombstonesExpireOneRetentionPeriodAfterTheirCompaction() {
    CleanPoint point = CleanPoint.newBuilder().setEndOffset(10).build();
    assertThat(policy().advanceHorizon(point, file(1))).isEqualTo(point);
    CompactedInfo.Builder file = file(1).toBuilder().setTombstones(1);
    point = policy().advanceHorizon(point, file.build());
    file.setEndOffset(30);

    now += 499;
    assertThat(policy().advanceHorizon(point, file.build()).getTombstoneHorizon()).isZero();
    now++;
    assertThat(policy().advanceHorizon(point, file.build()).getTombstoneHorizon()).isEqualTo(10);
  }

  @Test
  void tombstonesOfARestoredTopicGetAFullRetentionPeriod() {
    CleanPoint point =
        CleanPoint.newBuilder().setNextHorizon(10).setNextHorizonSinceMillis(1).build();

    assertThat(
            new CompactionPolicy(settings.build(), now + 499, now).advanceHorizon(point, file(1)))
        .isEqualTo(point);
    assertThat(
            new CompactionPolicy(settings.build(), now + 500, now).advanceHorizon(point, file(1)))
        .isNotEqualTo(point);
  }

  private CompactionPolicy policy() {
    return new CompactionPolicy(settings.build(), now, 0);
  }

  private static CompactedInfo file(long bytes) {
    return CompactedInfo.newBuilder().setEndOffset(10).setBytes(bytes).build();
  }

  private static SegmentSummary segment(long n) {
    return new SegmentSummary(
        10 * n, 10 * n + 10, n + 1, n + 1, 100, 0, 10_000 * n, 10_000 * n + 10_000, n < 3);
  }
}
