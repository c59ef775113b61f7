package io.millrace.broker.cluster.metadata.state;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import io.millrace.broker.cluster.message.MetadataImage;
import io.millrace.broker.cluster.message.MetadataResult;
import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Uuids;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.topic.Racks;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * An immutable snapshot of the cluster metadata: brokers, topics, replica assignments, tombstones,
 * producer ids, consumer groups, the feature level and the parts of modules.
 *
 * @param index the log index of the last applied command plus {@code skipped}. It never decreases.
 * @param skipped the offset that unsafe recoveries and restores added to the index. Clients and
 *     brokers may remember indexes from the lost part of the log, so those are never reused.
 * @param namesById the names of the topics, for lookups by id
 * @param groups the consumer groups by name. Their offsets are stored in the partitions.
 * @param parts the parts that modules keep in the metadata
 * @param metadataGroup the target membership of the metadata group, or null until an initial voter
 *     registers
 * @param losses the accepted losses that have not been cleared, oldest first
 */
public record MetadataState(
    long index,
    long skipped,
    int featureLevel,
    long nextProducerId,
    NavigableMap<Integer, BrokerEntry> brokersById,
    NavigableMap<String, TopicEntry> topicsByName,
    Map<UUID, String> namesById,
    NavigableMap<UUID, DeletedTopic> deletedById,
    NavigableMap<String, ConsumerGroupEntry> groups,
    MetadataParts parts,
    @Nullable PartitionEntry metadataGroup,
    List<AcceptedLoss> losses) {

  /**
   * The initial feature level. A release that adds a type of log entry raises the maximum, and
   * proposes that type only once the cluster has reached it (compare KIP-584).
   */
  public static final int FIRST_FEATURE_LEVEL = 1;

  /** The level from which all brokers apply {@code LowerFloor}. */
  public static final int FLOOR_FEATURE_LEVEL = 6;

  /** The level from which all brokers apply {@code SetDemoted}. */
  public static final int DEMOTION_FEATURE_LEVEL = 7;

  /** The highest level that this version supports. */
  public static final int MAX_FEATURE_LEVEL = DEMOTION_FEATURE_LEVEL;

  /** Producer id 0 means "absent" on the wire. */
  public static final long FIRST_PRODUCER_ID = 1;

  public static final MetadataState EMPTY = new Draft().build();

  /** The state after a command, and the command's result. */
  public record Step(MetadataState state, MetadataResult result) {}

  /** A mutable copy of the state, from which the next state is built. */
  public static final class Draft {
    public long index;
    public long skipped;
    public int featureLevel = FIRST_FEATURE_LEVEL;
    public long nextProducerId = FIRST_PRODUCER_ID;
    public NavigableMap<Integer, BrokerEntry> brokers = new TreeMap<>();
    public NavigableMap<String, TopicEntry> topics = new TreeMap<>();
    public Map<UUID, String> namesById = new HashMap<>();
    public NavigableMap<UUID, DeletedTopic> deleted = new TreeMap<>();
    public NavigableMap<String, ConsumerGroupEntry> groups = new TreeMap<>();
    public MetadataParts parts = MetadataParts.NONE;
    public @Nullable PartitionEntry metadataGroup;
    public List<AcceptedLoss> losses = new ArrayList<>();

    public @Nullable TopicEntry topic(UUID id) {
      String name = namesById.get(id);
      return name == null ? null : topics.get(name);
    }

    public void putTopic(TopicEntry topic) {
      topics.put(topic.name(), topic);
      namesById.put(topic.id(), topic.name());
    }

    public void removeTopic(TopicEntry topic) {
      topics.remove(topic.name());
      namesById.remove(topic.id());
    }

    public void putRaftGroup(RaftGroupId key, PartitionEntry raftGroup) {
      if (key.isMetadata()) {
        metadataGroup = raftGroup;
      } else {
        putTopic(requireNonNull(topic(key.topicId())).with(key.partition(), raftGroup));
      }
    }

    /** Removes the matching replicas from a tombstone, and the tombstone once it is empty. */
    public void removeDeleted(UUID topicId, Predicate<DeletedTopic.Remaining> gone) {
      deleted.computeIfPresent(
          topicId,
          (id, topic) -> {
            var left = topic.remaining().stream().filter(gone.negate()).toList();
            return left.isEmpty() ? null : new DeletedTopic(id, topic.name(), left);
          });
    }

    public MetadataState build() {
      return new MetadataState(
          index,
          skipped,
          featureLevel,
          nextProducerId,
          brokers,
          topics,
          namesById,
          deleted,
          groups,
          parts,
          metadataGroup,
          losses);
    }
  }

  public MetadataState {
    brokersById = Collections.unmodifiableNavigableMap(brokersById);
    topicsByName = Collections.unmodifiableNavigableMap(topicsByName);
    namesById = Collections.unmodifiableMap(namesById);
    deletedById = Collections.unmodifiableNavigableMap(deletedById);
    groups = Collections.unmodifiableNavigableMap(groups);
    losses = List.copyOf(losses);
  }

  /** Returns a mutable copy with a new index. */
  public Draft draft(long newIndex) {
    Draft draft = new Draft();
    draft.index = newIndex;
    draft.skipped = skipped;
    draft.featureLevel = featureLevel;
    draft.nextProducerId = nextProducerId;
    draft.brokers = new TreeMap<>(brokersById);
    draft.topics = new TreeMap<>(topicsByName);
    draft.namesById = new HashMap<>(namesById);
    draft.deleted = new TreeMap<>(deletedById);
    draft.groups = new TreeMap<>(groups);
    draft.parts = parts;
    draft.metadataGroup = metadataGroup;
    draft.losses = new ArrayList<>(losses);
    return draft;
  }

  /** Returns this state with the initial part of another module. */
  public MetadataState with(MetadataPart part) {
    Draft draft = draft(index);
    draft.parts = parts.with(part);
    return draft.build();
  }

  /** Returns the registered brokers, sorted by id. */
  public Collection<BrokerEntry> brokers() {
    return brokersById.values();
  }

  public Racks racks() {
    return new Racks(
        brokers().stream().collect(Collectors.toMap(BrokerEntry::id, BrokerEntry::rack)));
  }

  /** Returns the broker, or null if it is not registered. */
  public @Nullable BrokerEntry broker(int id) {
    return brokersById.get(id);
  }

  /** Returns a broker that the caller knows to be registered. */
  public BrokerEntry existingBroker(int id) {
    return requireNonNull(broker(id));
  }

  /** Returns the topics, sorted by name. */
  public Collection<TopicEntry> topics() {
    return topicsByName.values();
  }

  /** Returns the topic, or null. */
  public @Nullable TopicEntry topic(String name) {
    return topicsByName.get(name);
  }

  /** Returns the topic, or null. */
  public @Nullable TopicEntry topic(UUID id) {
    String name = namesById.get(id);
    return name == null ? null : topicsByName.get(name);
  }

  /** Returns a topic that the caller knows to exist. */
  public TopicEntry existingTopic(UUID id) {
    return requireNonNull(topic(id));
  }

  /**
   * Returns the topic that a request names.
   *
   * @throws RejectedException if the topic does not exist
   */
  public TopicEntry requireTopic(String name) {
    TopicEntry topic = topic(name);
    if (topic == null) {
      throw RejectedException.unknownTopic(name);
    }
    return topic;
  }

  /** Returns the tombstones of deleted topics, sorted by id. */
  public Collection<DeletedTopic> deleted() {
    return deletedById.values();
  }

  /** Returns the topic's tombstone, or null. */
  public @Nullable DeletedTopic deleted(UUID id) {
    return deletedById.get(id);
  }

  /** Returns the target membership of a Raft group, or null if it does not exist. */
  public @Nullable PartitionEntry raftGroup(RaftGroupId key) {
    if (key.isMetadata()) {
      return metadataGroup;
    }
    TopicEntry topic = topic(key.topicId());
    return topic == null ? null : topic.partition(key.partition());
  }

  /** Returns the target membership of a Raft group that the caller knows to exist. */
  public PartitionEntry existingRaftGroup(RaftGroupId key) {
    return requireNonNull(raftGroup(key));
  }

  /** Lists all Raft groups: the metadata group, then the partitions by topic name and number. */
  public List<RaftGroupId> raftGroupIds() {
    List<RaftGroupId> keys = new ArrayList<>();
    if (metadataGroup != null) {
      keys.add(RaftGroupId.METADATA);
    }
    for (TopicEntry topic : topicsByName.values()) {
      for (int p = 0; p < topic.partitions().size(); p++) {
        keys.add(new RaftGroupId(topic.id(), p));
      }
    }
    return keys;
  }

  /** Returns the partitions of all topics. */
  public List<PartitionKey> partitionKeys() {
    return topics().stream().flatMap(topic -> topic.partitionKeys().stream()).toList();
  }

  /**
   * Returns the groups that {@linkplain ConsumerGroupEntry#willStartIn will start in} a partition.
   */
  public Set<String> groupsStartingIn(UUID topicId, int partition) {
    TopicEntry topic = topic(topicId);
    return groups().values().stream()
        .filter(group -> topic != null && group.willStartIn(topic, partition))
        .map(ConsumerGroupEntry::name)
        .collect(Collectors.toCollection(TreeSet::new));
  }

  /** Returns the name of a topic or tombstone, or null. */
  public @Nullable String topicName(UUID id) {
    DeletedTopic tombstone = deleted(id);
    return tombstone != null ? tombstone.name() : namesById.get(id);
  }

  /** Returns a name for messages, such as {@code orders-2}. Falls back to the Raft group name. */
  public String nameOf(RaftGroupId id) {
    String topic = topicName(id.topicId());
    return topic == null ? id.raftGroupName() : topic + "-" + id.partition();
  }

  /** Returns whether the broker is registered with the given data directory. */
  public boolean isRegistered(int brokerId, ByteString incarnation) {
    BrokerEntry broker = broker(brokerId);
    return broker != null && Uuids.toBytes(broker.incarnation()).equals(incarnation);
  }

  /** Returns whether the replica's data directory is still registered. */
  public boolean isRegistered(ReplicaEntry replica) {
    return isRegistered(replica.broker(), Uuids.toBytes(replica.incarnation()));
  }

  /** Decodes the id of a Raft group, rejecting the command if the group does not exist. */
  public RaftGroupId requireRaftGroup(ByteString topicId, int partition) {
    RaftGroupId id = RaftGroupId.of(topicId, partition);
    if (id == null || raftGroup(id) == null) {
      throw new RejectedException(
          ErrorCode.UNKNOWN_PARTITION, "partition %d of that topic does not exist", partition);
    }
    return id;
  }

  /** Serializes the state. Equal states produce equal bytes. */
  public ByteString image() {
    return MetadataImages.toImage(this).toByteString();
  }

  /**
   * Parses the output of {@link #image}, using the modules whose parts this state has.
   *
   * @throws IllegalArgumentException if the image is malformed or needs another module
   */
  public MetadataState restore(ByteString image) {
    return restore(MetadataImages.parse(image));
  }

  public MetadataState restore(MetadataImage image) {
    try {
      return MetadataImages.toState(image, parts);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalArgumentException(
          "a module's part of the metadata image is not readable", e);
    }
  }

  @Override
  public String toString() {
    return "metadata index %s, %s brokers, %s topics"
        .formatted(index, brokersById.size(), topicsByName.size());
  }
}
