package io.millrace.broker.cluster.metadata.state;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.metadata.message.UsedPartitionsImage;
import io.millrace.broker.common.Uuids;
import java.util.BitSet;
import java.util.Collection;
import java.util.Collections;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The partitions in which a consumer group may have an offset. Immutable.
 *
 * <p>Offsets are stored in their partitions, so an unavailable partition cannot say whether it has
 * one. This list answers for it. Without the list, the coordinator would have to choose between
 * waiting for partitions that the group never read, and a guess that makes a consumer skip records.
 *
 * <p>A partition is therefore listed before its first offset is stored: when it is assigned to a
 * native member, before a Kafka client's commit is forwarded, and before a tool's commit or a
 * reset.
 */
public final class UsedPartitions {
  /** The heap usage of one topic in a group's entry. */
  public static final long TOPIC_BYTES = 250;

  public static final UsedPartitions NONE = new UsedPartitions(Map.of());

  /** For a group that is older than its list. It may have an offset in any partition. */
  public static final UsedPartitions UNKNOWN = new UsedPartitions(Map.of());

  private final Map<UUID, BitSet> byTopic;

  private UsedPartitions(Map<UUID, BitSet> byTopic) {
    this.byTopic = byTopic;
  }

  public static UsedPartitions of(Collection<PartitionKey> partitions) {
    Map<UUID, BitSet> byTopic = new TreeMap<>();
    for (PartitionKey key : partitions) {
      byTopic.computeIfAbsent(key.topicId(), id -> new BitSet()).set(key.partition());
    }
    return new UsedPartitions(byTopic);
  }

  public static UsedPartitions of(UsedPartitionsImage image) {
    Map<UUID, BitSet> byTopic = new TreeMap<>();
    for (var topic : image.getTopicsList()) {
      byTopic.put(
          Uuids.of(topic.getTopicId()), BitSet.valueOf(topic.getPartitions().toByteArray()));
    }
    return new UsedPartitions(byTopic);
  }

  public boolean isKnown() {
    return this != UNKNOWN;
  }

  /** Returns false only if the partition certainly has no offset. */
  public boolean mayContain(PartitionKey key) {
    BitSet partitions = byTopic.get(key.topicId());
    return !isKnown() || (partitions != null && partitions.get(key.partition()));
  }

  public Set<UUID> topics() {
    return Collections.unmodifiableSet(byTopic.keySet());
  }

  /** Adds the partitions of a known list. An unknown list stays unknown. */
  public UsedPartitions plus(UsedPartitions added) {
    Map<UUID, BitSet> union = new TreeMap<>(byTopic);
    added.byTopic.forEach((id, partitions) -> union.merge(id, partitions, UsedPartitions::union));
    return isKnown() ? new UsedPartitions(union) : this;
  }

  private static BitSet union(BitSet first, BitSet second) {
    BitSet union = (BitSet) first.clone();
    union.or(second);
    return union;
  }

  /** Leaves out the topics that no longer exist. */
  public UsedPartitions retain(Predicate<UUID> exists) {
    Map<UUID, BitSet> kept = new TreeMap<>(byTopic);
    return kept.keySet().removeIf(exists.negate()) ? new UsedPartitions(kept) : this;
  }

  /** Returns the stored form of a known list. */
  public UsedPartitionsImage toImage() {
    var image = UsedPartitionsImage.newBuilder();
    byTopic.forEach(
        (id, partitions) ->
            image
                .addTopicsBuilder()
                .setTopicId(Uuids.toBytes(id))
                .setPartitions(ByteString.copyFrom(partitions.toByteArray())));
    return image.build();
  }

  @Override
  public boolean equals(@Nullable Object other) {
    return other instanceof UsedPartitions list
        && isKnown() == list.isKnown()
        && byTopic.equals(list.byTopic);
  }

  @Override
  public int hashCode() {
    return byTopic.hashCode();
  }
}
