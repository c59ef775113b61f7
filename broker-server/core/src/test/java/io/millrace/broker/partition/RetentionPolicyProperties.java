package io.millrace.broker.partition;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.log.LogPrefix.SegmentStats;
import io.millrace.broker.partition.append.LogClock;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.constraints.IntRange;
import net.jqwik.api.constraints.LongRange;

/** Checks retention decisions against the true age and size of each record. */
class RetentionPolicyProperties {

  /** A record with its true append time, which is less than a second after the log time. */
  private record Record(long appendedMillis, long bytes) {}

  private static final class Topic {
    final List<SegmentStats> segments = new ArrayList<>();
    final List<Record> records = new ArrayList<>();
    long logTime;
    long clock = 1_000_000;

    /** Models a leader's log, with small segments and at most one TIME entry per second. */
    Topic(Random random, int count, int perSegment) {
      long base = 0;
      long bytes = 0;
      for (int i = 0; i < count; i++) {
        clock += random.nextInt(3) == 0 ? random.nextInt(5000) : random.nextInt(300);
        if (clock - logTime >= LogClock.INTERVAL_MILLIS) {
          if (records.size() - base >= perSegment) {
            segments.add(new SegmentStats(base, records.size(), bytes, logTime, false));
            base = records.size();
            bytes = 0;
          }
          logTime = clock;
        }
        records.add(new Record(clock, 10 + random.nextInt(100)));
        bytes += records.get(records.size() - 1).bytes;
      }
      segments.add(new SegmentStats(base, records.size(), bytes, -1, true));
    }

    long end() {
      return records.size();
    }

    long bytesFrom(long offset) {
      return records.subList((int) offset, records.size()).stream().mapToLong(Record::bytes).sum();
    }
  }

  @Property(tries = 500)
  void deletesRecordsSoonAfterTheyExpireAndNeverBefore(
      @ForAll @LongRange(min = 1, max = 100_000) long seed,
      @ForAll @IntRange(min = 1, max = 80) int count,
      @ForAll @IntRange(min = 1, max = 12) int perSegment,
      @ForAll @IntRange(min = 1000, max = 20_000) int millis,
      @ForAll @IntRange(min = 0, max = 60_000) int later) {
    Topic topic = new Topic(new Random(seed), count, perSegment);
    long now = topic.clock + later;
    long start =
        new RetentionPolicy(millis, 0, 0)
            .logStartOffset(topic.segments, 0, topic.end(), topic.logTime, now);

    assertThat(topic.records.subList(0, (int) start))
        .allSatisfy(r -> assertThat(now - r.appendedMillis).isGreaterThanOrEqualTo(millis));
    // A remaining record is in a segment whose newest record may not have expired.
    for (SegmentStats segment : topic.segments) {
      long youngest = segment.active() ? topic.logTime : segment.lastLogTime();
      if (segment.endOffset() > start && segment.baseOffset() <= start) {
        assertThat(now - youngest).isLessThan(millis + LogClock.INTERVAL_MILLIS);
      }
    }
    assertThat(topic.segments)
        .extracting(SegmentStats::endOffset)
        .containsAnyOf(start, topic.end());
  }

  @Property(tries = 500)
  void keepsFourFifthsOfSizeLimitPlusAboutOneSegment(
      @ForAll @LongRange(min = 1, max = 100_000) long seed,
      @ForAll @IntRange(min = 1, max = 80) int count,
      @ForAll @IntRange(min = 1, max = 12) int perSegment,
      @ForAll @IntRange(min = 100, max = 5000) int bytes) {
    Topic topic = new Topic(new Random(seed), count, perSegment);
    long start =
        new RetentionPolicy(0, bytes, 0)
            .logStartOffset(topic.segments, 0, topic.end(), topic.logTime, topic.clock);
    long left = topic.bytesFrom(start);
    long all = topic.bytesFrom(0);
    assertThat(left).isGreaterThanOrEqualTo(Math.min(all, bytes * 4L / 5));
    SegmentStats oldest =
        topic.segments.stream().filter(s -> s.baseOffset() >= start).findFirst().orElseThrow();
    if (!oldest.active()) {
      assertThat(left - oldest.bytes()).isLessThan(bytes * 81L / 100 + 2);
    }
  }

  @Property(tries = 300)
  void logStartOffsetStaysBetweenOldValueAndHighWatermark(
      @ForAll @LongRange(min = 1, max = 100_000) long seed,
      @ForAll @IntRange(min = 1, max = 60) int count,
      @ForAll @IntRange(min = 0, max = 60) int from,
      @ForAll @IntRange(min = 0, max = 60) int committed) {
    Topic topic = new Topic(new Random(seed), count, 5);
    long end = Math.min(committed, topic.end());
    long logStartOffset = Math.min(from, end);
    long start =
        new RetentionPolicy(1, 1, 0)
            .logStartOffset(
                topic.segments, logStartOffset, end, topic.logTime, topic.clock + 1_000_000);
    assertThat(start).isBetween(logStartOffset, end);
    // A segment with uncommitted records is kept whole.
    assertThat(topic.segments)
        .filteredOn(s -> s.endOffset() > end)
        .allSatisfy(
            s -> assertThat(start).isLessThanOrEqualTo(Math.max(logStartOffset, s.baseOffset())));
  }

  @Example
  void deletesNothingWithoutLimits() {
    Topic topic = new Topic(new Random(1), 50, 3);
    assertThat(new RetentionPolicy(0, 0, 0).isUnlimited()).isTrue();
    assertThat(
            new RetentionPolicy(0, 0, 0)
                .logStartOffset(topic.segments, 0, topic.end(), topic.logTime, Long.MAX_VALUE / 2))
        .isZero();
  }

  @Example
  void anIdleTopicIsEmptiedWithItsActiveSegment() {
    Topic topic = new Topic(new Random(2), 50, 8);
    RetentionPolicy retention = new RetentionPolicy(10_000, 0, 0);
    long due = topic.logTime + 11_000;
    assertThat(retention.logStartOffset(topic.segments, 0, 50, topic.logTime, due - 1))
        .isLessThan(50);
    assertThat(retention.logStartOffset(topic.segments, 0, 50, topic.logTime, due)).isEqualTo(50);
  }

  @Example
  void segmentWithoutLogTimeUsesNextSegmentsTime() {
    List<SegmentStats> segments =
        List.of(
            new SegmentStats(0, 10, 100, -1, false),
            new SegmentStats(10, 20, 100, -1, false),
            new SegmentStats(20, 30, 100, 50_000, false),
            new SegmentStats(30, 40, 100, -1, true));
    RetentionPolicy retention = new RetentionPolicy(10_000, 0, 0);
    assertThat(retention.logStartOffset(segments, 0, 40, 60_000, 60_999)).isZero();
    assertThat(retention.logStartOffset(segments, 0, 40, 60_000, 61_000)).isEqualTo(30);
    assertThat(retention.logStartOffset(segments.subList(0, 1), 0, 40, 60_000, 61_000)).isZero();
  }

  @Example
  void sizeLimitNeverDeletesActiveSegment() {
    List<SegmentStats> segments =
        List.of(new SegmentStats(0, 10, 5000, 1, false), new SegmentStats(10, 20, 9000, -1, true));
    assertThat(new RetentionPolicy(0, 1000, 0).logStartOffset(segments, 0, 20, 1, 2)).isEqualTo(10);
  }
}
