package io.millrace.broker.replica.lifecycle;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.io.DiskSpace.Level;
import io.millrace.broker.raft.checkpoint.DeleteDelay;
import io.millrace.protocol.message.TopicSettings;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class RetentionManagerTest {

  private static final TopicSettings UNLIMITED = TopicSettings.getDefaultInstance();
  private static final TopicSettings LIMITED =
      TopicSettings.newBuilder().setRetentionBytes(1000).build();

  @Test
  void limitsBytesAwaitingDeletion() {
    assertThat(RetentionManager.delayFor(UNLIMITED, 60_000, Level.NORMAL))
        .isEqualTo(new DeleteDelay(60_000, Long.MAX_VALUE));
    assertThat(RetentionManager.delayFor(LIMITED, 60_000, Level.NORMAL))
        .isEqualTo(new DeleteDelay(60_000, 50));
    assertThat(
            RetentionManager.delayFor(
                UNLIMITED.toBuilder().setMaxPartitionBytes(4000).build(), 60_000, Level.NORMAL))
        .isEqualTo(new DeleteDelay(60_000, 200));
    // Validation ensures that the retention size is the smaller limit.
    assertThat(
            RetentionManager.delayFor(
                LIMITED.toBuilder().setMaxPartitionBytes(4000).build(), 60_000, Level.NORMAL))
        .isEqualTo(new DeleteDelay(60_000, 50));
  }

  @Test
  void deletesPromptlyOnFullDisk() {
    for (Level level : new Level[] {Level.LOW, Level.CRITICAL}) {
      assertThat(RetentionManager.delayFor(UNLIMITED, 60_000, level))
          .isEqualTo(new DeleteDelay(60_000, 0));
      assertThat(RetentionManager.delayFor(LIMITED, 60_000, level))
          .isEqualTo(new DeleteDelay(60_000, 0));
    }
  }

  @Test
  void partitionsOfATopicRollAtDifferentAges() {
    List<Long> seconds =
        IntStream.range(0, 300)
            .mapToObj(
                partition -> RetentionManager.withJitter(60_000, "orders-" + partition) / 1_000)
            .distinct()
            .toList();

    assertThat(seconds).hasSizeGreaterThan(10).allMatch(age -> 45 <= age && age <= 60);
    assertThat(RetentionManager.withJitter(0, "orders-0")).as("no limit").isZero();
  }
}
