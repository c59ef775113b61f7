package io.millrace.broker.cluster.metadata;

import io.millrace.broker.cluster.message.AlterUser;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.message.UserImage;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.LimitExceededException;
import io.millrace.protocol.message.QueueInfo;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Rejects the metadata commands that would exceed a {@link Limit} on partitions, queues or users.
 * Consumer groups are limited by their coordinator.
 *
 * <p>Applying a command has no side effects, so this class tries it on the committed state and
 * measures the result. The growth stays reserved until the command is committed or has failed.
 * Thread-safe.
 */
public final class MetadataLimits {

  /** The heap usage of a user or an ACL, in addition to its serialized size. */
  private static final int OBJECT_BYTES = 100;

  /** A limited quantity of one broker, or of the cluster if the broker id is 0. */
  private record Counter(Limit limit, int broker) {}

  private final Supplier<MetadataState> committed;
  private final Map<MetadataCommand, Map<Counter, Long>> reserved = new IdentityHashMap<>();

  public MetadataLimits(Supplier<MetadataState> committed) {
    this.committed = committed;
  }

  /**
   * Reserves what a command adds, until {@link #release} is called with the same object.
   *
   * @throws LimitExceededException if it does not fit beside the commands in flight
   */
  public synchronized void reserve(MetadataCommand command) {
    if (command.getSetDraining().getDraining()) {
      checkRoomToDrain(command);
    }
    if (!isLimited(command)) {
      return;
    }
    // Read under the lock: a command is released after it is applied, so it cannot be missed.
    MetadataState state = committed.get();
    Map<Counter, Long> before = usage(state);
    Map<Counter, Long> after = usage(state.apply(state.index() + 1, command).state());
    Map<Counter, Long> growth = new HashMap<>();
    for (Counter counter : after.keySet()) {
      long added = after.get(counter) - before.getOrDefault(counter, 0L);
      if (added > 0) {
        check(state, counter, after.get(counter) + reserved(counter));
        growth.put(counter, added);
      }
    }
    if (!command.hasSetTargets()
        && growth.keySet().stream().anyMatch(counter -> counter.limit == Limit.PARTITIONS)) {
      // A deletion must succeed, so the tombstones that it leaves limit new partitions instead.
      // Moves are exempt, because decommissioning a dead broker is what clears its tombstones.
      Limit.DELETED_REPLICAS.check(
          state.deleted().stream().mapToLong(topic -> topic.remaining().size()).sum());
    }
    reserved.put(command, growth);
  }

  public synchronized void release(MetadataCommand command) {
    reserved.remove(command);
  }

  /**
   * Rejects the decommissioning of a broker whose replicas do not fit on the others. It would
   * otherwise begin, and then wait forever for moves that are rejected.
   */
  private void checkRoomToDrain(MetadataCommand command) {
    MetadataState state = committed.get();
    MetadataState.Step drained = state.apply(state.index() + 1, command);
    List<BrokerEntry> others =
        drained.state().brokers().stream().filter(each -> !each.draining()).toList();
    if (!MetadataResults.isDone(drained.result())
        || others.stream().anyMatch(each -> each.maxPartitions() == BrokerEntry.UNKNOWN_LIMIT)) {
      return;
    }
    long room = others.stream().mapToLong(BrokerEntry::maxPartitions).sum();
    for (Limit limit : List.of(Limit.PARTITIONS, Limit.QUEUE_PARTITIONS)) {
      Stream<TopicEntry> topics =
          limit == Limit.PARTITIONS
              ? state.topics().stream()
              : state.queues().values().stream().map(queue -> state.topic(queue.getTopic()));
      long replicas =
          topics
              .mapToLong(topic -> (long) topic.partitions().size() * topic.settings().getReplicas())
              .sum();
      if (replicas > room) {
        long perBroker = (replicas + others.size() - 1) / others.size();
        limit.check(perBroker, room / others.size(), " of the remaining brokers");
      }
    }
  }

  /** Deletions, replica repairs and the recovery of the administrator must work at any size. */
  private static boolean isLimited(MetadataCommand command) {
    return switch (command.getCommandCase()) {
      case CREATE_TOPIC, ALTER_TOPIC, CREATE_QUEUE -> true;
      case SET_TARGETS -> !command.getSetTargets().getCancel();
      case ALTER_USER -> command.getAlterUser().getOrigin() == AlterUser.Origin.CLIENT;
      default -> false;
    };
  }

  private long reserved(Counter counter) {
    return reserved.values().stream().mapToLong(growth -> growth.getOrDefault(counter, 0L)).sum();
  }

  private static void check(MetadataState state, Counter counter, long value) {
    if (counter.broker == 0) {
      counter.limit.check(value);
      return;
    }
    int max = state.broker(counter.broker).maxPartitions();
    if (max != BrokerEntry.UNKNOWN_LIMIT) {
      counter.limit.check(value, max, " of broker " + counter.broker);
    }
  }

  private static Map<Counter, Long> usage(MetadataState state) {
    Map<Counter, Long> usage = new HashMap<>();
    for (TopicEntry topic : state.topics()) {
      countReplicas(usage, Limit.PARTITIONS, topic.partitions());
    }
    for (QueueInfo queue : state.queues().values()) {
      countReplicas(usage, Limit.QUEUE_PARTITIONS, state.topic(queue.getTopic()).partitions());
      usage.merge(new Counter(Limit.QUEUES, 0), 1L, Long::sum);
      long bytes = queue.getSerializedSize();
      usage.merge(new Counter(Limit.QUEUE_DEFINITION_BYTES, 0), bytes, Long::sum);
    }
    for (UserImage user : state.users().byName().values()) {
      long bytes = user.getSerializedSize() + OBJECT_BYTES * (1L + user.getAclsCount());
      usage.merge(new Counter(Limit.USER_BYTES, 0), bytes, Long::sum);
    }
    return usage;
  }

  private static void countReplicas(
      Map<Counter, Long> usage, Limit limit, List<PartitionEntry> partitions) {
    for (PartitionEntry partition : partitions) {
      for (ReplicaEntry replica : partition.replicas()) {
        usage.merge(new Counter(limit, replica.broker()), 1L, Long::sum);
      }
    }
  }
}
