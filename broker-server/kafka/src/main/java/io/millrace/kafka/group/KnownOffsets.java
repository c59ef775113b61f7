package io.millrace.kafka.group;

import io.millrace.broker.cluster.metadata.state.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.cluster.metadata.state.UsedPartitions;
import io.millrace.broker.common.ByteBudget;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * What the coordinator knows about a group's offsets without asking their partitions.
 *
 * <p>A consumer reads the offsets of all its partitions in one request, and starts none of them
 * until it has all. If only a partition's leader could answer, one unavailable partition would stop
 * the consumer of the others. Two facts answer in its place:
 *
 * <ul>
 *   <li>The group's metadata entry lists every partition that may have an offset. A partition is
 *       added before its first commit, so any other has none.
 *   <li>The coordinator remembers the last commit that it has acknowledged. That is lost when the
 *       coordinator changes, or if its memory is full.
 * </ul>
 *
 * <p>Not thread-safe.
 */
final class KnownOffsets {

  private static final int OFFSET_BYTES = 200;

  /** The entry's list, with the partitions that are about to be added to it. */
  private UsedPartitions used;

  /** The list that {@link #follow} has seen last. */
  private @Nullable UsedPartitions followed;

  private final Map<PartitionKey, Optional<CommittedOffset>> committed = new HashMap<>();
  private final ByteBudget memory;

  /**
   * Starts from a group's entry, which is null for a new group.
   *
   * @param memory limits the remembered commits of all groups
   */
  KnownOffsets(@Nullable ConsumerGroupEntry entry, ByteBudget memory) {
    this.memory = memory;
    used = entry == null ? UsedPartitions.NONE : entry.used();
  }

  /** Returns whether the partition certainly has no offset of this group. */
  boolean isUnused(PartitionKey partition) {
    return !used.mayContain(partition);
  }

  /** Returns whether {@link #get} can answer for the partition. */
  boolean knows(PartitionKey partition) {
    return isUnused(partition) || committed.containsKey(partition);
  }

  /** Empty means "no offset" only if this list {@link #knows} the partition. */
  Optional<CommittedOffset> get(PartitionKey partition) {
    return committed.getOrDefault(partition, Optional.empty());
  }

  /** Adds a partition that is about to get an offset. Returns true if that must be stored first. */
  boolean use(PartitionKey partition) {
    boolean isNew = isUnused(partition);
    if (isNew) {
      used = used.plus(UsedPartitions.of(List.of(partition)));
    }
    return isNew;
  }

  /**
   * Adds the partitions that the entry lists. A restore lists some without asking the coordinator.
   */
  void follow(ConsumerGroupEntry entry) {
    if (entry.used() != followed) {
      followed = entry.used();
      used = used.plus(followed);
    }
  }

  /** Forgets the partitions of the topics that no longer exist. */
  void retainTopics(Predicate<UUID> exists) {
    used = used.retain(exists);
    List.copyOf(committed.keySet()).stream()
        .filter(each -> !exists.test(each.topicId()))
        .forEach(this::forget);
  }

  /** Returns the heap usage of the list after adding these partitions. */
  long bytesWith(Collection<PartitionKey> added) {
    return UsedPartitions.TOPIC_BYTES * used.plus(UsedPartitions.of(added)).topics().size();
  }

  void remember(PartitionKey partition, Optional<CommittedOffset> offset) {
    forget(partition);
    if (memory.tryAcquire(bytes(offset))) {
      committed.put(partition, offset);
    }
  }

  void forget(PartitionKey partition) {
    if (committed.containsKey(partition)) {
      memory.release(bytes(committed.remove(partition)));
    }
  }

  void forgetCommits() {
    List.copyOf(committed.keySet()).forEach(this::forget);
  }

  private static long bytes(Optional<CommittedOffset> offset) {
    return OFFSET_BYTES + 2L * offset.map(each -> each.metadata().length()).orElse(0);
  }
}
