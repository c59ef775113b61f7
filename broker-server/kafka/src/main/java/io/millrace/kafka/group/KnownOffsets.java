package io.millrace.kafka.group;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.metadata.ConsumerGroupEntry;
import io.millrace.broker.cluster.metadata.PartitionKey;
import io.millrace.broker.cluster.metadata.message.ClassicGroupImage;
import io.millrace.broker.cluster.metadata.message.UsedPartitionsImage;
import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.Uuids;
import java.util.BitSet;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Predicate;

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
  private static final int TOPIC_BYTES = 500;

  /** The partitions that may have an offset, by topic. */
  private final Map<UUID, BitSet> used = new TreeMap<>();

  /** False for a group that was used before this list was kept, or by native clients. */
  private final boolean complete;

  private final Map<PartitionKey, Optional<CommittedOffset>> committed = new HashMap<>();
  private final ByteBudget memory;

  /**
   * Starts from a group's entry, which is null for a new group.
   *
   * @param memory limits the remembered commits of all groups
   */
  KnownOffsets(ConsumerGroupEntry entry, ByteBudget memory) {
    this.memory = memory;
    complete = entry == null || (entry.classic() != null && entry.classic().hasUsed());
    if (entry != null && complete) {
      for (var topic : entry.classic().getUsed().getTopicsList()) {
        used.put(Uuids.of(topic.getTopicId()), BitSet.valueOf(topic.getPartitions().toByteArray()));
      }
    }
  }

  /** Returns whether the partition certainly has no offset of this group. */
  boolean isUnused(PartitionKey partition) {
    BitSet partitions = used.get(partition.topicId());
    return complete && (partitions == null || !partitions.get(partition.partition()));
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
      used.computeIfAbsent(partition.topicId(), id -> new BitSet()).set(partition.partition());
    }
    return isNew;
  }

  /** Forgets the partitions of the topics that no longer exist. */
  void retainTopics(Predicate<UUID> exists) {
    used.keySet().removeIf(exists.negate());
    List.copyOf(committed.keySet()).stream()
        .filter(each -> !exists.test(each.topicId()))
        .forEach(this::forget);
  }

  /** Returns the image with the list of used partitions. */
  ClassicGroupImage addTo(ClassicGroupImage image) {
    var list = UsedPartitionsImage.newBuilder();
    used.forEach(
        (id, partitions) ->
            list.addTopicsBuilder()
                .setTopicId(Uuids.toBytes(id))
                .setPartitions(ByteString.copyFrom(partitions.toByteArray())));
    return complete ? image.toBuilder().setUsed(list).build() : image;
  }

  /**
   * Returns the heap usage of the list, in here and in the metadata, after adding these partitions.
   */
  long bytesWith(Collection<PartitionKey> added) {
    long newTopics =
        added.stream()
            .map(PartitionKey::topicId)
            .distinct()
            .filter(id -> !used.containsKey(id))
            .count();
    return complete ? TOPIC_BYTES * (used.size() + newTopics) : 0;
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
