package io.millrace.broker.cluster.metadata.state;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertThrows;

import io.millrace.broker.cluster.Durability;
import io.millrace.broker.common.RejectedException;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.CleanupPolicy;
import io.millrace.protocol.message.FsyncPolicy;
import io.millrace.protocol.message.TimestampType;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.TopicSetting;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class TopicSettingsRulesTest {

  private static TopicSettings.Builder settings() {
    return TopicSettings.newBuilder();
  }

  private static void assertRejected(TopicSettings.Builder settings, String... texts) {
    var rejection = rejection(() -> TopicSettingsRules.checkSettings(settings.build()));
    assertThat(rejection.code()).isEqualTo(ErrorCode.INVALID_SETTING);
    assertThat(rejection.getMessage()).contains(texts);
  }

  private static void assertAllowed(TopicSettings.Builder settings) {
    TopicSettingsRules.checkSettings(settings.build());
  }

  private static TopicSettings created(TopicSettings given, int brokers) {
    return TopicSetting.effective(TopicSettingsRules.withCounts(given, brokers));
  }

  /** Returns the overrides after a valid change. */
  private static TopicSettings alter(
      TopicSettings overrides, TopicSettings.Builder set, String... reset) {
    var changes = TopicChanges.newBuilder().setSet(set).addAllReset(List.of(reset)).build();
    TopicSettingsRules.checkChanges(overrides, changes);
    return TopicSettingsRules.changed(overrides, changes);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "a",
        "orders",
        "Orders-2.eu_west",
        "_schemas",
        "0",
        "a..b",
        "a.",
        "_",
        "-a",
        ".a",
        "__debezium-heartbeat.shop"
      })
  void allowsNames(String name) {
    TopicSettingsRules.checkName(name);
  }

  @ParameterizedTest
  @ValueSource(strings = {"", ".", "..", "a b", "a/b", "a\nb", "ä", "a*", "../x", "a\0"})
  void rejectsNames(String name) {
    var rejection = rejection(() -> TopicSettingsRules.checkName(name));
    assertThat(rejection.code()).isEqualTo(ErrorCode.INVALID_TOPIC_NAME);
    assertThat(rejection.getMessage()).doesNotContain("\n").doesNotContain("\0");
  }

  @Test
  void limitsTheNameLength() {
    TopicSettingsRules.checkName("x".repeat(249));
    assertThat(rejection(() -> TopicSettingsRules.checkName("x".repeat(250))).getMessage())
        .contains("249", "250");
  }

  @Test
  void unsetSettingsTakeDefaults() {
    assertAllowed(settings());
    TopicSettings three = created(settings().build(), 3);
    assertThat(three)
        .isEqualTo(
            settings()
                .setPartitions(1)
                .setReplicas(3)
                .setFsync(FsyncPolicy.FSYNC_ALWAYS)
                .setSegmentBytes(128L << 20)
                .setMaxRecordBytes(1 << 20)
                .setCleanupPolicy(CleanupPolicy.CLEANUP_DELETE)
                .setRetentionMillis(0)
                .setRetentionBytes(0)
                .setMaxPartitionBytes(0)
                .setSegmentMillis(0)
                .setTimestampType(TimestampType.TIMESTAMP_CREATE)
                .setMaxTimestampAheadMillis(86_400_000)
                .setMaxTimestampAgeMillis(0)
                .build());
    assertThat(created(settings().build(), 2).getReplicas()).isEqualTo(1);
    assertThat(created(settings().build(), 5).getReplicas()).isEqualTo(3);
    assertThat(created(three, 1)).isEqualTo(three);
  }

  @Test
  void theIntervalHasADefaultOnlyWithItsPolicy() {
    TopicSettings given = settings().setFsync(FsyncPolicy.FSYNC_INTERVAL).build();
    assertThat(created(given, 3).getFsyncIntervalMillis()).isEqualTo(1000);
    assertThat(created(settings().build(), 3).getFsyncIntervalMillis()).isZero();
  }

  @ParameterizedTest
  @ValueSource(ints = {2, 4})
  void evenReplicaCountsAreRejectedWithTheReason(int replicas) {
    assertRejected(
        settings().setReplicas(replicas),
        "replicas " + replicas,
        "1, 3 or 5",
        "no additional failure");
  }

  @ParameterizedTest
  @ValueSource(ints = {-1, 6, 7, 100})
  void otherReplicaCountsAreRejected(int replicas) {
    assertRejected(settings().setReplicas(replicas), "replicas " + replicas, "1, 3 or 5");
  }

  @Test
  void boundsAreInclusiveAndNamed() {
    assertAllowed(settings().setPartitions(1000).setReplicas(5));
    assertRejected(settings().setPartitions(1001), "1001", "1 to 1000");
    assertRejected(settings().setPartitions(-1), "-1", "1 to 1000");
    assertAllowed(settings().setSegmentBytes(64 << 10));
    assertAllowed(settings().setSegmentBytes(1 << 30));
    assertRejected(settings().setSegmentBytes((64 << 10) - 1), "65535", "65536 to 1073741824");
    assertRejected(settings().setSegmentBytes((1 << 30) + 1), "1073741825");
    assertRejected(settings().setSegmentBytes(-1), "-1");
    assertAllowed(settings().setMaxRecordBytes(1024));
    assertAllowed(settings().setMaxRecordBytes(16 << 20));
    assertRejected(settings().setMaxRecordBytes(1023), "1023", "1024 to 16777216");
    assertRejected(settings().setMaxRecordBytes((16 << 20) + 1), "16777217");
  }

  @Test
  void theFsyncIntervalBelongsToItsPolicy() {
    TopicSettings.Builder interval = settings().setFsync(FsyncPolicy.FSYNC_INTERVAL);
    assertAllowed(interval.clone().setFsyncIntervalMillis(1));
    assertAllowed(interval.clone().setFsyncIntervalMillis(60_000));
    assertRejected(interval.clone().setFsyncIntervalMillis(60_001), "60001", "1 to 60000 ms");
    assertRejected(interval.clone().setFsyncIntervalMillis(-5), "-5");
    assertRejected(
        settings().setFsync(FsyncPolicy.FSYNC_ALWAYS).setFsyncIntervalMillis(100),
        "100 ms",
        "fsync=interval");
    assertRejected(settings().setFsyncIntervalMillis(100), "fsync=interval");
    assertRejected(settings().setFsyncValue(17), "17", "always or interval or os");
  }

  @Test
  void limitsOfAgeAndSizeHaveBounds() {
    assertAllowed(settings().setRetentionMillis(1000).setRetentionBytes(1 << 20));
    assertRejected(settings().setRetentionMillis(999), "retention-time 999 ms", "1000 to");
    assertRejected(settings().setRetentionMillis(-1), "-1");
    assertRejected(settings().setRetentionBytes((1 << 20) - 1), "1048575", "1048576 to");
    assertRejected(settings().setSegmentMillis(999), "segment-time 999 ms");
    assertAllowed(settings().setRetentionBytes(1 << 20).setSegmentBytes(1 << 20));
    assertRejected(
        settings().setRetentionBytes(1 << 20).setSegmentBytes((1 << 20) + 1),
        "segment-bytes 1048577",
        "at most retention-bytes 1048576");
  }

  @Test
  void maxPartitionBytesMustExceedRetention() {
    assertAllowed(settings().setMaxPartitionBytes(1 << 20));
    assertRejected(settings().setMaxPartitionBytes(1000), "max-partition-bytes 1000", "1048576 to");
    assertAllowed(settings().setMaxPartitionBytes(2 << 20).setRetentionBytes(1 << 20));
    assertRejected(
        settings().setMaxPartitionBytes(2 << 20).setRetentionBytes(2 << 20),
        "max-partition-bytes 2097152",
        "above retention-bytes 2097152");
    assertThat(created(settings().setMaxPartitionBytes(20 << 20).build(), 3).getSegmentBytes())
        .isEqualTo(1 << 20);
  }

  @Test
  void segmentsFollowTheLimitsUnlessTheyAreGiven() {
    TopicSettings capped = created(settings().setRetentionBytes(500 << 20).build(), 3);
    assertThat(capped.getSegmentBytes()).isEqualTo(25 << 20);
    assertThat(capped.getSegmentMillis()).isZero();
    assertThat(created(settings().setRetentionBytes(1L << 40).build(), 3).getSegmentBytes())
        .isEqualTo(128 << 20);
    assertThat(created(settings().setRetentionBytes(1 << 20).build(), 3).getSegmentBytes())
        .isEqualTo(64 << 10);

    assertThat(segmentMillisFor(10_000)).isEqualTo(1000);
    assertThat(segmentMillisFor(2_000)).isEqualTo(1000);
    assertThat(segmentMillisFor(3_600_000)).isEqualTo(360_000);
    assertThat(segmentMillisFor(30L * 86_400_000)).isEqualTo(86_400_000);
    TopicSettings given =
        settings()
            .setRetentionMillis(10_000)
            .setSegmentMillis(5000)
            .setRetentionBytes(500 << 20)
            .setSegmentBytes(1 << 20)
            .build();
    TopicSettings complete = created(given, 3);
    assertThat(complete.getSegmentMillis()).isEqualTo(5000);
    assertThat(complete.getSegmentBytes()).isEqualTo(1 << 20);
  }

  private static long segmentMillisFor(long retentionMillis) {
    return created(settings().setRetentionMillis(retentionMillis).build(), 3).getSegmentMillis();
  }

  @Test
  void temporaryChangeLeavesNoTrace() {
    TopicSettings week = settings().setRetentionMillis(604_800_000).build();
    TopicSettings purging = alter(week, settings().setRetentionMillis(1000));

    assertThat(TopicSetting.effective(purging).getSegmentMillis()).isEqualTo(1000);
    assertThat(alter(purging, week.toBuilder())).isEqualTo(week);
    assertThat(alter(purging, settings(), "retention-time")).isEqualTo(settings().build());
  }

  @Test
  void changeKeepsTheOtherOverrides() {
    TopicSettings daily = settings().setSegmentMillis(86_400_000).build();
    TopicSettings changed = alter(daily, settings().setRetentionMillis(3_600_000));

    assertThat(TopicSetting.effective(changed).getSegmentMillis()).isEqualTo(86_400_000);
  }

  @Test
  void retentionWaitsWhileThePolicyIsCompact() {
    var compacted =
        settings().setCleanupPolicy(CleanupPolicy.CLEANUP_COMPACT).setRetentionMillis(5000).build();
    TopicSettings deleting = alter(compacted, settings(), "cleanup-policy");

    assertThat(TopicSetting.effective(compacted).getRetentionMillis()).isZero();
    assertThat(TopicSetting.effective(deleting).getRetentionMillis()).isEqualTo(5000);
  }

  @Test
  void changeCannotSetTheCountsOrForgetCompaction() {
    TopicSettings once = settings().setPartitions(2).setReplicas(3).setEverCompacted(true).build();

    assertThat(alter(once, settings().setPartitions(9).setReplicas(1))).isEqualTo(once);
  }

  @Test
  void invalidChangesAreRejected() {
    TopicSettings plain = settings().build();

    assertThat(rejection(() -> alter(plain, settings().setSegmentBytes(0))))
        .hasMessageContaining("segment-bytes 0");
    assertThat(rejection(() -> alter(plain, settings(), "segment-size")))
        .hasMessageContainingAll("'segment-size'", "segment-bytes");
    assertThat(rejection(() -> alter(plain, settings().setMinDirtyRatio(Double.NaN))))
        .hasMessageContaining("min-dirty-ratio NaN");
  }

  @Test
  void enablingCompactionLaterGivesTheSameSettingsAsAtCreation() {
    TopicSettings.Builder compact = settings().setCleanupPolicy(CleanupPolicy.CLEANUP_COMPACT);
    TopicSettings plain = TopicSettingsRules.withCounts(settings().build(), 3);

    assertThat(TopicSetting.effective(alter(plain, compact)))
        .isEqualTo(created(compact.build(), 3));
  }

  @Test
  void eachReplicaNeedsABrokerAndAMajorityOfThemNow() {
    TopicSettingsRules.checkBrokers(3, 3, 3);
    TopicSettingsRules.checkBrokers(3, 3, 2);
    TopicSettingsRules.checkBrokers(5, 5, 3);
    rejection(() -> TopicSettingsRules.checkBrokers(5, 5, 2));
    rejection(() -> TopicSettingsRules.checkBrokers(3, 2, 2));
    var rejection = rejection(() -> TopicSettingsRules.checkBrokers(3, 3, 1));
    assertThat(rejection.code()).isEqualTo(ErrorCode.NOT_ENOUGH_BROKERS);
    assertThat(rejection.getMessage())
        .contains("replicas 3", "3 are registered", "1 of them reachable");
  }

  @Test
  void describesDurability() {
    TopicSettings always = created(settings().build(), 3);
    assertThat(Durability.describe(always))
        .contains("fsync=always", "2 of 3 replicas", "synced", "any power loss", "tolerated: 1");
    assertThat(
            Durability.describe(
                always.toBuilder()
                    .setFsync(FsyncPolicy.FSYNC_INTERVAL)
                    .setFsyncIntervalMillis(200)
                    .setReplicas(5)
                    .build()))
        .contains("fsync=interval", "3 of 5", "200 ms", "one replica loses power", "tolerated: 2");
    assertThat(
            Durability.describe(
                always.toBuilder().setFsync(FsyncPolicy.FSYNC_OS).setReplicas(1).build()))
        .contains(
            "fsync=os", "the only replica", "lost when the broker loses power", "tolerated: 0");
  }

  private static RejectedException rejection(Runnable check) {
    return assertThrows(RejectedException.class, check::run);
  }
}
