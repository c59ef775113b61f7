package io.millrace.transaction;

import static io.millrace.protocol.message.TransactionPhase.TRANSACTION_ABORTING;
import static io.millrace.protocol.message.TransactionPhase.TRANSACTION_COMMITTED;
import static io.millrace.protocol.message.TransactionPhase.TRANSACTION_COMMITTING;
import static io.millrace.protocol.message.TransactionPhase.TRANSACTION_OPEN;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.ByteString;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Parser;
import io.millrace.broker.cluster.metadata.SecondStateMachine;
import io.millrace.broker.cluster.metadata.state.PartitionKey;
import io.millrace.broker.common.Uuids;
import io.millrace.broker.limit.Quota;
import io.millrace.protocol.message.TransactionMarker;
import io.millrace.transaction.message.Begin;
import io.millrace.transaction.message.RegistryImage;
import io.millrace.transaction.message.TopicPartitions;
import io.millrace.transaction.message.TransactionState;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.ConcurrentSkipListMap;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * The state of every transactional id. It is replicated in the metadata log, so each broker has a
 * copy. The {@link TransactionCoordinator} makes all decisions; an entry only replaces the state of
 * one id.
 *
 * <p>An entry names the version that it replaces. A proposal can commit after Raft has reported it
 * as failed, and the coordinator's next entry must not overwrite it unseen.
 *
 * <p>Thread-safe.
 */
public final class TransactionRegistry implements SecondStateMachine {

  private static final long ID_BYTES = 600;
  private static final long TOPIC_BYTES = 150;

  /** Each id pays for a typical transaction, so that existing producers continue at the limit. */
  private static final long PREPAID_BYTES = 4 * TOPIC_BYTES;

  private final NavigableMap<String, TransactionState> byId = new ConcurrentSkipListMap<>();

  @GuardedBy("this")
  private final NavigableMap<Long, TransactionState> unfinishedByNumber = new TreeMap<>();

  private final Quota memory;

  @GuardedBy("this")
  private long index;

  /** Creates an empty registry that charges each id to its owner. */
  TransactionRegistry(Quota memory) {
    this.memory = memory;
  }

  @Override
  public synchronized boolean apply(long entryIndex, ByteString bytes) {
    TransactionState entry = parse(TransactionState.parser(), bytes);
    TransactionState current = byId.get(entry.getId());
    index = entryIndex;
    if (entry.getVersion() != (current == null ? 0 : current.getVersion())) {
      return false;
    }
    if (current != null) {
      discharge(current);
    }
    if (entry.getDeleted()) {
      byId.remove(entry.getId());
    } else {
      add(appliedAt(index, entry)); // Replaces the id in one step, so that no listing misses it.
    }
    return true;
  }

  /** Returns the state that an entry becomes at an index. */
  static TransactionState appliedAt(long index, TransactionState entry) {
    boolean opens = entry.getPhase() == TRANSACTION_OPEN && entry.getNumber() == 0;
    return entry.toBuilder().setVersion(index).setNumber(opens ? index : entry.getNumber()).build();
  }

  @GuardedBy("this")
  private void add(TransactionState state) {
    byId.put(state.getId(), state);
    if (isUnfinished(state)) {
      unfinishedByNumber.put(state.getNumber(), state);
    }
    memory.charge(state.getOwner(), bytes(state));
  }

  @GuardedBy("this")
  private void discharge(TransactionState state) {
    unfinishedByNumber.remove(state.getNumber());
    memory.charge(state.getOwner(), -bytes(state));
  }

  @Override
  public synchronized void advance(long entryIndex) {
    index = entryIndex;
  }

  @Override
  public synchronized ByteString checkpoint() {
    return RegistryImage.newBuilder().addAllIds(byId.values()).build().toByteString();
  }

  @Override
  public synchronized void restore(long checkpointIndex, ByteString image) {
    byId.values().forEach(this::discharge);
    byId.clear();
    parse(RegistryImage.parser(), image).getIdsList().forEach(this::add);
    index = checkpointIndex;
  }

  static <M> M parse(Parser<M> parser, ByteString bytes) {
    try {
      return parser.parseFrom(bytes);
    } catch (InvalidProtocolBufferException e) {
      throw new IllegalStateException("unreadable transaction state", e);
    }
  }

  /** Returns the state of an id, or null if it is unknown. */
  synchronized @Nullable TransactionState get(String id) {
    return byId.get(id);
  }

  /** Returns the ids above the given one, in ascending order, without copying them. */
  Stream<TransactionState> after(String id) {
    return byId.tailMap(id, false).values().stream();
  }

  /** Returns all ids in ascending order. None is empty. */
  Stream<TransactionState> all() {
    return after("");
  }

  synchronized boolean isEmpty() {
    return byId.isEmpty();
  }

  /** Returns the transactions that are open or ending, oldest first. */
  synchronized List<TransactionState> unfinished() {
    return List.copyOf(unfinishedByNumber.values());
  }

  /**
   * Returns the marker of a transaction that has finished, or that this log has lost. A copy that
   * is behind is never wrong about that: it only finds fewer finished transactions. The outcome is
   * known until the id's next transaction begins, and counts as an abort after that.
   */
  synchronized Optional<TransactionMarker> markerIfFinished(Begin begin) {
    long number = begin.getNumber();
    if (number > index || unfinishedByNumber.containsKey(number)) {
      return Optional.empty();
    }
    TransactionState state = byId.get(begin.getId());
    return Optional.of(
        TransactionMarker.newBuilder()
            .setProducerId(begin.getProducer().getId())
            .setNumber(number)
            .setCommit(state != null && state.getNumber() == number && isCommit(state))
            .build());
  }

  /** Returns whether the id's transaction is open, or some partition may lack its marker. */
  public static boolean isUnfinished(TransactionState state) {
    return state.getPhase() == TRANSACTION_OPEN || isEnding(state);
  }

  static boolean isEnding(TransactionState state) {
    return state.getPhase() == TRANSACTION_COMMITTING || state.getPhase() == TRANSACTION_ABORTING;
  }

  static boolean isCommit(TransactionState state) {
    return state.getPhase() == TRANSACTION_COMMITTING || state.getPhase() == TRANSACTION_COMMITTED;
  }

  /** Returns the approximate heap usage of an id. */
  static long bytes(TransactionState state) {
    long partitionBytes =
        state.getTopicsList().stream()
            .mapToLong(topic -> TOPIC_BYTES + (long) Integer.BYTES * topic.getPartitionsCount())
            .sum();
    return ID_BYTES + 2L * state.getId().length() + Math.max(PREPAID_BYTES, partitionBytes);
  }

  static SortedSet<PartitionKey> partitions(TransactionState state) {
    SortedSet<PartitionKey> partitions = new TreeSet<>();
    for (TopicPartitions topic : state.getTopicsList()) {
      UUID id = Uuids.of(topic.getTopicId());
      topic.getPartitionsList().forEach(number -> partitions.add(new PartitionKey(id, number)));
    }
    return partitions;
  }

  static List<TopicPartitions> byTopic(SortedSet<PartitionKey> partitions) {
    Map<UUID, TopicPartitions.Builder> topics = new LinkedHashMap<>();
    for (PartitionKey each : partitions) {
      topics
          .computeIfAbsent(
              each.topicId(), id -> TopicPartitions.newBuilder().setTopicId(Uuids.toBytes(id)))
          .addPartitions(each.partition());
    }
    return topics.values().stream().map(TopicPartitions.Builder::build).toList();
  }
}
