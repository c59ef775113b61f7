package io.millrace.broker.cluster.metadata;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.cluster.message.MetadataCommand;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.MetadataPart;
import io.millrace.broker.cluster.metadata.state.MetadataResults;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.cluster.metadata.transition.MetadataTransitions;
import io.millrace.broker.config.BrokerConfig;
import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.LimitExceededException;
import io.millrace.protocol.message.ReachedLimit;
import java.util.Collection;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.function.Supplier;
import java.util.stream.Stream;

/**
 * Rejects the metadata commands that would exceed a {@link Limit} on partitions or on the part of a
 * module. Consumer groups are limited by their coordinator.
 *
 * <p>Applying a command has no side effects, so this class tries it on the committed state and
 * measures the result. The growth stays reserved until the command is committed or has failed.
 * Thread-safe.
 */
public final class MetadataLimits {

  /** A limited quantity of one broker, or of the cluster if the broker id is 0. */
  private record Counter(Limit limit, int broker) {}

  private final Supplier<MetadataState> committed;

  @GuardedBy("this")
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
    // Read under the lock: a command is released after it is applied, so it cannot be missed.
    MetadataState state = committed.get();
    if (!isLimited(state, command)) {
      return;
    }
    Map<Counter, Long> before = usage(state);
    Map<Counter, Long> after =
        usage(MetadataTransitions.apply(state, state.index() + 1, command).state());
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
      Limit.DELETED_REPLICAS.check(deletedReplicas(state));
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
    MetadataState.Step drained = MetadataTransitions.apply(state, state.index() + 1, command);
    List<BrokerEntry> others =
        drained.state().brokers().stream().filter(each -> !each.draining()).toList();
    if (!MetadataResults.isDone(drained.result())
        || others.stream().anyMatch(each -> each.maxPartitions() == BrokerEntry.UNKNOWN_LIMIT)) {
      return;
    }
    long room = others.stream().mapToLong(BrokerEntry::maxPartitions).sum();
    for (var counted : replicaUsage(state).entrySet()) {
      long replicas = counted.getValue().stream().flatMapToInt(TopicEntry::replicaCounts).sum();
      if (replicas > room) {
        long perBroker = (replicas + others.size() - 1) / others.size();
        counted.getKey().check(perBroker, room / others.size(), " of the remaining brokers");
      }
    }
  }

  /** Deletions and replica repairs must work at any size. */
  private static boolean isLimited(MetadataState state, MetadataCommand command) {
    return switch (command.getCommandCase()) {
      case CREATE_TOPIC, ALTER_TOPIC, IMPORT_IMAGE -> true;
      case SET_TARGETS -> !command.getSetTargets().getCancel();
      default -> state.parts().all().stream().anyMatch(part -> part.isLimited(command));
    };
  }

  @GuardedBy("this")
  private long reserved(Counter counter) {
    return reserved.values().stream().mapToLong(growth -> growth.getOrDefault(counter, 0L)).sum();
  }

  private static void check(MetadataState state, Counter counter, long value) {
    if (counter.broker == 0) {
      counter.limit.check(value);
      return;
    }
    int max = state.existingBroker(counter.broker).maxPartitions();
    if (max != BrokerEntry.UNKNOWN_LIMIT) {
      counter.limit.check(value, max, " of broker " + counter.broker);
    }
  }

  /** Describes the limits of the cluster and of this broker that the state has reached. */
  public static Stream<ReachedLimit> reached(MetadataState state, int broker, BrokerConfig config) {
    Map<Counter, Long> usage = usage(state);
    usage.put(new Counter(Limit.DELETED_REPLICAS, 0), deletedReplicas(state));
    return usage.entrySet().stream()
        .filter(each -> each.getKey().broker == 0 || each.getKey().broker == broker)
        .flatMap(
            each -> {
              Limit limit = each.getKey().limit;
              return limit.reached("", each.getValue(), limit.max(config), 0);
            });
  }

  private static long deletedReplicas(MetadataState state) {
    return state.deleted().stream().mapToLong(topic -> topic.remaining().size()).sum();
  }

  private static Map<Counter, Long> usage(MetadataState state) {
    Map<Counter, Long> usage = new HashMap<>();
    replicaUsage(state)
        .forEach(
            (limit, topics) ->
                topics.forEach(topic -> countReplicas(usage, limit, topic.partitions())));
    usage.put(
        new Counter(Limit.TOPIC_SETTING_BYTES, 0),
        state.topics().stream().mapToLong(topic -> topic.overrides().getSerializedSize()).sum());
    for (MetadataPart part : state.parts().all()) {
      part.usage().forEach((limit, used) -> usage.put(new Counter(limit, 0), used));
    }
    return usage;
  }

  /** Returns the topics whose replicas count against each limit of a broker. */
  private static Map<Limit, Collection<TopicEntry>> replicaUsage(MetadataState state) {
    Map<Limit, Collection<TopicEntry>> topics = new LinkedHashMap<>();
    topics.put(Limit.PARTITIONS, state.topics());
    state.parts().all().forEach(part -> topics.putAll(part.replicaUsage(state)));
    return topics;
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
