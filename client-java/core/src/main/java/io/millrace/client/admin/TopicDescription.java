package io.millrace.client.admin;

import io.millrace.protocol.topic.TopicSetting;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;

/**
 * A topic's settings and partitions. {@link TopicSettingsBuilder} describes the settings. A limit
 * of zero means unlimited.
 *
 * @param id distinguishes the topic from an earlier one with the same name
 * @param replicas the replication factor; the smallest one if the partitions differ
 * @param settings the effective values by key, without those that have no effect on this topic
 * @param overridden the keys of the settings that were set; the others follow their default
 * @param durability a sentence that explains which failures acknowledged records survive
 * @param pendingPartitions the number of partitions that are being added and are not listed yet
 */
public record TopicDescription(
    String name,
    UUID id,
    int replicas,
    FsyncPolicy fsync,
    CleanupPolicy cleanupPolicy,
    Map<String, String> settings,
    Set<String> overridden,
    String durability,
    int pendingPartitions,
    List<Partition> partitions) {

  public Duration fsyncInterval() {
    return Duration.ofMillis(number(TopicSetting.FSYNC_INTERVAL_MILLIS));
  }

  public int maxRecordBytes() {
    return (int) number(TopicSetting.MAX_RECORD_BYTES);
  }

  public Duration retention() {
    return Duration.ofMillis(number(TopicSetting.RETENTION_MILLIS));
  }

  public long retentionBytes() {
    return number(TopicSetting.RETENTION_BYTES);
  }

  public long maxPartitionBytes() {
    return number(TopicSetting.MAX_PARTITION_BYTES);
  }

  public long segmentBytes() {
    return number(TopicSetting.SEGMENT_BYTES);
  }

  public Duration segmentAge() {
    return Duration.ofMillis(number(TopicSetting.SEGMENT_MILLIS));
  }

  public Duration tombstoneRetention() {
    return Duration.ofMillis(number(TopicSetting.TOMBSTONE_RETENTION_MILLIS));
  }

  public Duration minCompactionLag() {
    return Duration.ofMillis(number(TopicSetting.MIN_COMPACTION_LAG_MILLIS));
  }

  public Duration maxCompactionLag() {
    return Duration.ofMillis(number(TopicSetting.MAX_COMPACTION_LAG_MILLIS));
  }

  private long number(TopicSetting setting) {
    return Long.parseLong(settings.getOrDefault(setting.key(), "0"));
  }

  /**
   * One partition of the topic.
   *
   * @param leader the leader's broker id, or 0 if unknown
   * @param term the leader's Raft term
   * @param reassigning whether replicas are still being added or removed. The list then has both.
   */
  public record Partition(
      int partition, int leader, long term, List<Replica> replicas, boolean reassigning) {}

  /**
   * One replica of a partition.
   *
   * @param generation distinguishes the replica from earlier ones on the same broker
   * @param incarnation identifies the broker's data directory
   * @param started false if the replica is assigned but has never started
   */
  public record Replica(int broker, int generation, String incarnation, boolean started) {}
}
