package io.millrace.broker.cluster.metadata.state;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.message.OldTopicChanges;
import io.millrace.protocol.message.CleanupPolicy;
import io.millrace.protocol.message.FsyncPolicy;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.TopicSetting;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import org.junit.jupiter.api.Test;

class OldTopicSettingsTest {

  /** What an old broker stored for a topic without any option. */
  private static TopicSettings.Builder old() {
    return TopicSettings.newBuilder()
        .setPartitions(2)
        .setReplicas(3)
        .setFsync(FsyncPolicy.FSYNC_ALWAYS)
        .setSegmentBytes(128 << 20)
        .setMaxRecordBytes(1 << 20);
  }

  private static Map<String, String> overridesOf(TopicSettings.Builder old) {
    return TopicSetting.toMap(OldTopicSettings.toOverrides(old.build()));
  }

  @Test
  void storedDefaultsAreNoOverrides() {
    assertThat(overridesOf(old())).isEmpty();
    assertThat(overridesOf(old().setRetentionMillis(100_000).setSegmentMillis(10_000)))
        .isEqualTo(Map.of("retention-time", "100000"));
  }

  @Test
  void otherValuesAreKept() {
    assertThat(overridesOf(old().setFsync(FsyncPolicy.FSYNC_OS).setSegmentBytes(1 << 20)))
        .isEqualTo(Map.of("fsync", "os", "segment-bytes", "1048576"));
    assertThat(overridesOf(old().setRetentionMillis(100_000)))
        .as("segments that never roll")
        .isEqualTo(Map.of("retention-time", "100000", "segment-time", "0"));
  }

  @Test
  void replayingTheLogGivesTheSameOverridesAsTheCheckpoint() {
    TopicSettings overrides = OldTopicSettings.toOverrides(old().build());
    for (OldTopicChanges.Builder changes :
        List.of(
            OldTopicChanges.newBuilder()
                .setCleanupPolicy(CleanupPolicy.CLEANUP_COMPACT)
                .setSegmentBytes(16 << 20)
                .setSegmentMillis(86_400_000)
                .setTombstoneRetentionMillis(5000),
            OldTopicChanges.newBuilder().setCleanupPolicy(CleanupPolicy.CLEANUP_DELETE),
            OldTopicChanges.newBuilder().setRetentionMillis(0).setPartitions(4))) {
      var topic = TopicEntry.of("t", new UUID(0, 1), overrides, List.of(), 1, List.of(), 0, 0);
      overrides =
          TopicSettingsRules.changed(overrides, OldTopicSettings.toChanges(topic, changes.build()));
    }

    TopicSettings checkpoint =
        old()
            .setEverCompacted(true)
            .setSegmentBytes(16 << 20)
            .setSegmentMillis(86_400_000)
            .setTombstoneRetentionMillis(5000)
            .build();
    assertThat(overrides).isEqualTo(OldTopicSettings.toOverrides(checkpoint));
  }
}
