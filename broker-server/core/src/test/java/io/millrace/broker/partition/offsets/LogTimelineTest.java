package io.millrace.broker.partition.offsets;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.log.LogPrefix.SegmentStats;
import java.util.List;
import org.junit.jupiter.api.Test;

class LogTimelineTest {

  private static final SegmentStats FIRST = new SegmentStats(0, 100, 1, 1_000, false);
  private static final SegmentStats SECOND = new SegmentStats(100, 200, 1, 2_000, false);
  private static final SegmentStats ACTIVE = new SegmentStats(200, 300, 1, -1, true);

  private final LogTimeline timeline = new LogTimeline();

  @Test
  void usesSampledTimes() {
    timeline.add(0, 5_000);
    timeline.add(10, 6_000);

    assertThat(timeline.timeOf(9, List.of(ACTIVE))).isEqualTo(5_000);
    assertThat(timeline.timeOf(10, List.of(ACTIVE))).isEqualTo(6_000);
  }

  @Test
  void fallsBackToSegmentTimes() {
    timeline.add(250, 9_000);
    List<SegmentStats> segments = List.of(FIRST, SECOND, ACTIVE);

    assertThat(timeline.timeOf(50, segments)).isEqualTo(1_000);
    assertThat(timeline.timeOf(150, segments)).isEqualTo(1_000);
    assertThat(timeline.timeOf(220, segments)).isEqualTo(2_000);
  }

  /** After a restart, existing records must not appear to be new. */
  @Test
  void usesFirstSampleForEarlierRecordsInActiveSegment() {
    timeline.add(250, 9_000);

    assertThat(timeline.timeOf(220, List.of(ACTIVE))).isEqualTo(9_000);
  }

  @Test
  void timeIsUnknownForEmptyLog() {
    assertThat(timeline.timeOf(0, List.of())).isEqualTo(LogTimeline.UNKNOWN);
  }
}
