package io.millrace.broker.replica;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.io.DiskSpace.Level;
import io.millrace.broker.raft.DeleteDelay;
import io.millrace.protocol.message.TopicSettings;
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
}
