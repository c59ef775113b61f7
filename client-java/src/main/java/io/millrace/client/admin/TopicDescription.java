package io.millrace.client.admin;

import java.time.Duration;
import java.util.List;
import java.util.UUID;

/**
 * A topic's settings and partitions. {@link TopicSpec.Builder} describes the settings. A limit of
 * zero means unlimited.
 *
 * @param id distinguishes the topic from an earlier one with the same name
 * @param durability a sentence that explains which failures acknowledged records survive
 * @param pendingPartitions the number of partitions that are being added and are not listed yet
 */
public record TopicDescription(
    String name,
    UUID id,
    int replicas,
    FsyncPolicy fsync,
    Duration fsyncInterval,
    long segmentBytes,
    int maxRecordBytes,
    Duration retention,
    long retentionBytes,
    Duration segmentAge,
    long maxPartitionBytes,
    CleanupPolicy cleanupPolicy,
    Duration tombstoneRetention,
    Duration minCompactionLag,
    Duration maxCompactionLag,
    String durability,
    int pendingPartitions,
    List<Partition> partitions) {

  /**
   * One partition of the topic.
   *
   * @param leader the leader's broker id, or 0 if unknown
   * @param term the leader's Raft term
   */
  public record Partition(int partition, int leader, long term, List<Replica> replicas) {}

  /**
   * One replica of a partition.
   *
   * @param idx distinguishes the replica from earlier ones on the same broker
   * @param incarnation identifies the broker's data directory
   * @param started false if the replica is assigned but has never started
   */
  public record Replica(int broker, int idx, String incarnation, boolean started) {}
}
