package io.millrace.broker.cluster.metadata;

import com.google.protobuf.ByteString;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.MetadataResult;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Objects;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.UUID;
import java.util.function.Consumer;

/**
 * The whole state of the metadata group at one index: brokers, topics and their target placement,
 * deleted topics that still have directories somewhere, producer ids, groups, feature level.
 *
 * <p>Owns: immutable data; applying a command gives a new state. What is derived from a state and a
 * command depends on nothing else: no clock, no setting, no random number, so every replica gets
 * the same.
 *
 * <p>Threads: any.
 */
public final class MetadataState {

  /** Level of the first release; each later level allows more types of log entries. */
  public static final int FIRST_FEATURE_LEVEL = 1;

  /** From this level on groups may be in the log, and their commands in the logs of partitions. */
  public static final int GROUPS_FEATURE_LEVEL = 2;

  /** From this level on a replica whose directory and votes are lost may be replaced. */
  public static final int LOST_REPLICAS_FEATURE_LEVEL = 3;

  /** Producer ids begin here, so that 0 in a message never is one. */
  public static final long FIRST_PRODUCER_ID = 1;

  public static final MetadataState EMPTY = new MetadataState(new Draft());

  private final long index;
  private final long skipped;
  private final int featureLevel;
  private final long nextProducerId;
  private final NavigableMap<Integer, BrokerEntry> brokers;
  private final NavigableMap<String, TopicEntry> topics;
  private final Map<UUID, String> namesById;
  private final NavigableMap<UUID, DeletedTopic> deleted;
  private final NavigableMap<String, ConsumerGroupEntry> groups;
  private final PartitionEntry metadataGroup;
  private final List<AcceptedLoss> losses;

  /** A new state and what the command's sender is told. */
  public record Step(MetadataState state, MetadataResult result) {}

  /** The fields of a state while it is built. */
  static final class Draft {
    long index;
    long skipped;
    int featureLevel = FIRST_FEATURE_LEVEL;
    long nextProducerId = FIRST_PRODUCER_ID;
    NavigableMap<Integer, BrokerEntry> brokers = new TreeMap<>();
    NavigableMap<String, TopicEntry> topics = new TreeMap<>();
    Map<UUID, String> namesById = new HashMap<>();
    NavigableMap<UUID, DeletedTopic> deleted = new TreeMap<>();
    NavigableMap<String, ConsumerGroupEntry> groups = new TreeMap<>();
    PartitionEntry metadataGroup;
    List<AcceptedLoss> losses = new ArrayList<>();

    void putTopic(TopicEntry topic) {
      topics.put(topic.name(), topic);
      namesById.put(topic.id(), topic.name());
    }

    void removeTopic(TopicEntry topic) {
      topics.remove(topic.name());
      namesById.remove(topic.id());
    }

    void putGroup(RaftGroupId key, PartitionEntry group) {
      if (key.isMetadata()) {
        metadataGroup = group;
      } else {
        putTopic(topics.get(namesById.get(key.topicId())).with(key.partition(), group));
      }
    }

    MetadataState build() {
      return new MetadataState(this);
    }
  }

  private MetadataState(Draft draft) {
    index = draft.index;
    skipped = draft.skipped;
    featureLevel = draft.featureLevel;
    nextProducerId = draft.nextProducerId;
    brokers = Collections.unmodifiableNavigableMap(draft.brokers);
    topics = Collections.unmodifiableNavigableMap(draft.topics);
    namesById = Collections.unmodifiableMap(draft.namesById);
    deleted = Collections.unmodifiableNavigableMap(draft.deleted);
    groups = Collections.unmodifiableNavigableMap(draft.groups);
    metadataGroup = draft.metadataGroup;
    losses = List.copyOf(draft.losses);
  }

  /**
   * Applies the command of one log entry. Everything is checked again here, whatever its proposer
   * checked: other commands may have come in between.
   *
   * @param entryIndex of the log
   * @throws IllegalArgumentException if the index does not grow or the command is of no known kind;
   *     both stop the replica
   */
  public Step apply(long entryIndex, MetadataCommand command) {
    if (entryIndex + skipped <= index) {
      throw new IllegalArgumentException(
          "metadata entry " + entryIndex + " after entry " + (index - skipped) + " was applied");
    }
    return MetadataTransitions.apply(this, entryIndex + skipped, command);
  }

  /** This state at a later index with some fields changed; maps are copied before the change. */
  MetadataState changed(long newIndex, Consumer<Draft> change) {
    Draft draft = new Draft();
    draft.index = newIndex;
    draft.skipped = skipped;
    draft.featureLevel = featureLevel;
    draft.nextProducerId = nextProducerId;
    draft.brokers = new TreeMap<>((SortedMap<Integer, BrokerEntry>) brokers);
    draft.topics = new TreeMap<>((SortedMap<String, TopicEntry>) topics);
    draft.namesById = new HashMap<>(namesById);
    draft.deleted = new TreeMap<>((SortedMap<UUID, DeletedTopic>) deleted);
    draft.groups = new TreeMap<>((SortedMap<String, ConsumerGroupEntry>) groups);
    draft.metadataGroup = metadataGroup;
    draft.losses = new ArrayList<>(losses);
    change.accept(draft);
    return draft.build();
  }

  /**
   * Number of the last applied metadata command; the same on every broker in the same state. It is
   * the index of its entry and {@link #skipped}, and never goes back.
   */
  public long index() {
    return index;
  }

  /**
   * Numbers that recoveries have left out. What is lost with the newest metadata may have had
   * higher ones than the log that is gone on with, and clients, brokers and claims remember those.
   */
  long skipped() {
    return skipped;
  }

  public int featureLevel() {
    return featureLevel;
  }

  public long nextProducerId() {
    return nextProducerId;
  }

  /** By id, ascending. */
  public Collection<BrokerEntry> brokers() {
    return brokers.values();
  }

  /** Null if no such broker is registered. */
  public BrokerEntry broker(int id) {
    return brokers.get(id);
  }

  /** By name, ascending. */
  public Collection<TopicEntry> topics() {
    return topics.values();
  }

  /** Null if there is no such topic. */
  public TopicEntry topic(String name) {
    return topics.get(name);
  }

  /** Null if there is no such topic. */
  public TopicEntry topic(UUID id) {
    String name = namesById.get(id);
    return name == null ? null : topics.get(name);
  }

  /** Deleted topics of which something may be left on some broker; by id. */
  public Collection<DeletedTopic> deleted() {
    return deleted.values();
  }

  /** Null if the topic was not deleted, or nothing of it is left. */
  public DeletedTopic deleted(UUID id) {
    return deleted.get(id);
  }

  /** Consumer groups by name, without what partitions know of them. */
  public NavigableMap<String, ConsumerGroupEntry> groups() {
    return groups;
  }

  /** Target of the metadata group itself; null while no founder has registered. */
  public PartitionEntry metadataGroup() {
    return metadataGroup;
  }

  /** What operators accepted as possibly lost and nobody has cleared; oldest first. */
  public List<AcceptedLoss> losses() {
    return losses;
  }

  /** Target of a group, or null if there is no such group. */
  public PartitionEntry group(RaftGroupId key) {
    if (key.isMetadata()) {
      return metadataGroup;
    }
    TopicEntry topic = topic(key.topicId());
    return topic == null ? null : topic.partition(key.partition());
  }

  /** All groups: the metadata group, then the partitions by topic name and number. */
  public List<RaftGroupId> groupKeys() {
    List<RaftGroupId> keys = new ArrayList<>();
    if (metadataGroup != null) {
      keys.add(RaftGroupId.METADATA);
    }
    for (TopicEntry topic : topics.values()) {
      for (int p = 0; p < topic.partitions().size(); p++) {
        keys.add(new RaftGroupId(topic.id(), p));
      }
    }
    return keys;
  }

  /** How many replicas a partition of this topic shall have. */
  int replicasOf(RaftGroupId key) {
    return topic(key.topicId()).settings().getReplicas();
  }

  /** The whole state as bytes; equal states give equal bytes. */
  public ByteString image() {
    return MetadataImages.toImage(this).toByteString();
  }

  /**
   * @throws IllegalArgumentException if the bytes are no image
   */
  public static MetadataState ofImage(ByteString image) {
    return MetadataImages.parse(image);
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof MetadataState that
        && index == that.index
        && skipped == that.skipped
        && featureLevel == that.featureLevel
        && nextProducerId == that.nextProducerId
        && brokers.equals(that.brokers)
        && topics.equals(that.topics)
        && deleted.equals(that.deleted)
        && groups.equals(that.groups)
        && Objects.equals(metadataGroup, that.metadataGroup)
        && losses.equals(that.losses);
  }

  @Override
  public int hashCode() {
    return Long.hashCode(index);
  }

  @Override
  public String toString() {
    return "metadata at "
        + index
        + ": "
        + brokers.size()
        + " brokers, "
        + topics.size()
        + " topics, "
        + deleted.size()
        + " deleted topics with directories left";
  }
}
