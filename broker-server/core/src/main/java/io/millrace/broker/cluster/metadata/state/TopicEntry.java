package io.millrace.broker.cluster.metadata.state;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.common.RejectedException;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.TopicChanges;
import io.millrace.protocol.message.TopicSettings;
import io.millrace.protocol.topic.TopicSetting;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.stream.IntStream;
import org.jspecify.annotations.Nullable;

/**
 * A topic with its settings and replica assignments.
 *
 * @param overrides the counts, and the settings that the user has set; only these are stored
 * @param settings the effective settings, derived from the overrides. In both, the partition count
 *     is the one that clients see.
 * @param partitions includes the partitions that are still being added
 * @param createdIndex metadata index at which it was created
 * @param previousCounts the partition count before each growth, oldest first
 * @param liftedSeal partitions accept writes unless their log has a higher seal. Each growth raises
 *     it.
 * @param restoredMillis the cluster time at which it was restored from a backup, or 0. The age of
 *     an older record counts from then.
 */
public record TopicEntry(
    String name,
    UUID id,
    TopicSettings overrides,
    TopicSettings settings,
    List<PartitionEntry> partitions,
    long createdIndex,
    List<Integer> previousCounts,
    long liftedSeal,
    long restoredMillis) {

  public TopicEntry {
    partitions = List.copyOf(partitions);
    previousCounts = List.copyOf(previousCounts);
  }

  /** Creates an entry whose effective settings are derived from the overrides. */
  public static TopicEntry of(
      String name,
      UUID id,
      TopicSettings overrides,
      List<PartitionEntry> partitions,
      long createdIndex,
      List<Integer> previousCounts,
      long liftedSeal,
      long restoredMillis) {
    TopicSettings settings = TopicSetting.effective(overrides);
    return new TopicEntry(
        name,
        id,
        overrides,
        settings,
        partitions,
        createdIndex,
        previousCounts,
        liftedSeal,
        restoredMillis);
  }

  /** Returns the number of added partitions that clients cannot see yet. */
  public int pendingPartitions() {
    return partitions.size() - settings.getPartitions();
  }

  /** Returns the lowest seal that stops writes. */
  public long nextSeal() {
    return liftedSeal + 1;
  }

  /** Returns whether changes make a compacted topic grow, or a grown topic compacted. */
  public boolean needsKeyCheck(TopicChanges changes) {
    return TopicSetting.isCompacted(TopicSettingsRules.changed(overrides, changes))
        && (changes.getPartitions() > partitions.size()
            || (!previousCounts.isEmpty() && !TopicSetting.isCompacted(settings)));
  }

  /** Returns the partition, or null. */
  public @Nullable PartitionEntry partition(int number) {
    return number >= 0 && number < partitions.size() ? partitions.get(number) : null;
  }

  /** Returns a partition that the caller knows to exist. */
  public PartitionEntry existingPartition(int number) {
    return requireNonNull(partition(number));
  }

  /**
   * Returns the number of voters of each partition. The numbers differ after a Kafka client has
   * resized only some partitions. The setting {@code replicas} is then the smallest one.
   */
  public IntStream replicaCounts() {
    return partitions.stream().mapToInt(partition -> partition.voters().size());
  }

  public TopicEntry with(TopicSettings changedOverrides) {
    return of(
        name,
        id,
        changedOverrides,
        partitions,
        createdIndex,
        previousCounts,
        liftedSeal,
        restoredMillis);
  }

  TopicEntry with(int number, PartitionEntry changed) {
    List<PartitionEntry> copy = new ArrayList<>(partitions);
    copy.set(number, changed);
    return withPartitions(copy, previousCounts);
  }

  public TopicEntry published(long seal) {
    TopicSettings all = overrides.toBuilder().setPartitions(partitions.size()).build();
    return of(
        name,
        id,
        all,
        partitions,
        createdIndex,
        previousCounts,
        Math.max(liftedSeal, seal),
        restoredMillis);
  }

  public TopicEntry withAdded(List<PartitionEntry> added) {
    List<PartitionEntry> all = new ArrayList<>(partitions);
    all.addAll(added);
    List<Integer> counts = new ArrayList<>(previousCounts);
    counts.add(partitions.size());
    return withPartitions(all, counts);
  }

  private TopicEntry withPartitions(List<PartitionEntry> all, List<Integer> counts) {
    return new TopicEntry(
        name, id, overrides, settings, all, createdIndex, counts, liftedSeal, restoredMillis);
  }

  /** Returns the keys of all partitions, including those that are being added. */
  public List<PartitionKey> partitionKeys() {
    return IntStream.range(0, partitions.size())
        .mapToObj(number -> new PartitionKey(id, number))
        .toList();
  }

  /** Returns the error for an attempt to create this topic again. */
  public RejectedException alreadyExists() {
    return new RejectedException(
        ErrorCode.TOPIC_EXISTS,
        "topic %s already exists: id %s, %d partitions, %d replicas",
        name,
        id,
        partitions.size(),
        settings.getReplicas());
  }
}
