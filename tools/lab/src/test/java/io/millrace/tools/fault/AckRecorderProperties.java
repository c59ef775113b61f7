package io.millrace.tools.fault;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Random;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;

class AckRecorderProperties {
  private final AckRecorder acks = new AckRecorder();

  private void ack(int partition, long now) {
    acks.acked(partition, now, now);
  }

  @Property
  void partitionGapIsNeverShorterThanOverallGap(@ForAll Random random, @ForAll long start) {
    var recorder = new AckRecorder();
    long now = start;
    for (int i = 0; i < 20; i++) {
      now += random.nextInt(1_000);
      if (random.nextInt(5) == 0) {
        recorder.stillWaiting(now);
      } else {
        recorder.acked(random.nextInt(6), now, now);
      }
      assertThat(recorder.longestPartitionGap().nanos())
          .isBetween(recorder.longestGap().nanos(), now - start);
    }
  }

  @Example
  void measuresGapsFromTheFirstAck() {
    ack(0, 5_010);
    ack(1, 5_320);
    ack(1, 5_900);
    ack(0, 6_000);

    assertThat(acks.longestGap()).isEqualTo(new AckRecorder.Gap(null, 5_320, 580));
    assertThat(acks.longestPartitionGap()).isEqualTo(new AckRecorder.Gap(0, 5_010, 990));
  }

  @Example
  void unfinishedGapCountsInFullAfterAReset() {
    ack(0, 0);
    ack(0, 100);
    assertThat(acks.resetGaps().nanos()).isEqualTo(100);

    acks.stillWaiting(180);

    assertThat(acks.longestGap()).isEqualTo(new AckRecorder.Gap(null, 100, 80));
    assertThat(acks.ackedSince(100)).isTrue();
    assertThat(acks.ackedSince(101)).isFalse();
  }

  @Example
  void measuresLatencyFromTheSend() {
    acks.acked(0, 60_000_000, 100_000_000);

    assertThat(acks.latencyMillis(100)).isBetween(40.0, 40.1);
  }
}
