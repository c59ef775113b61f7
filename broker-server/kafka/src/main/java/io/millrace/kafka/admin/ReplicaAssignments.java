package io.millrace.kafka.admin;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.Placement;
import io.millrace.broker.cluster.message.PartitionAssignment;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import org.apache.kafka.common.errors.InvalidReplicaAssignmentException;

/** Checks the brokers that a Kafka client has chosen for partitions. */
final class ReplicaAssignments {

  private ReplicaAssignments() {}

  /**
   * Returns the replicas that a request gets. A majority of 2 or 4 would tolerate no more failures
   * than one of 1 or 3.
   */
  static int oddCount(int requested) {
    return requested | 1;
  }

  /**
   * Returns the replicas of new partitions. A list of 2 or 4 brokers gets one more follower.
   *
   * @param requested the brokers of each partition, preferred leader first
   * @throws InvalidReplicaAssignmentException unless each list makes that many replicas
   */
  static List<PartitionAssignment> resolve(
      MetadataState state, List<List<Integer>> requested, int replicas) {
    Placement.Load load = Placement.Load.of(state);
    List<PartitionAssignment> assignments = new ArrayList<>();
    for (List<Integer> named : requested) {
      if (named.isEmpty() || oddCount(named.size()) != replicas) {
        throw invalid(named, "each partition of the topic has " + replicas + " replicas");
      }
      List<Integer> brokers = complete(state, named, List.of(), load);
      load.add(brokers);
      assignments.add(
          PartitionAssignment.newBuilder()
              .addAllReplicas(MetadataCommands.assign(state, brokers))
              .build());
    }
    return assignments;
  }

  /**
   * Checks one list, and adds a follower if it has 2 or 4 brokers.
   *
   * @param current the partition's brokers. They are the first choice for that follower, and may
   *     stay while they are being decommissioned.
   */
  static List<Integer> complete(
      MetadataState state, List<Integer> named, List<Integer> current, Placement.Load load) {
    check(state, named, current);
    List<Integer> brokers = new ArrayList<>(named);
    if (brokers.size() < oddCount(brokers.size())) {
      brokers.add(
          state.brokers().stream()
              .filter(broker -> !broker.draining() && !named.contains(broker.id()))
              .map(BrokerEntry::id)
              .min(
                  Comparator.<Integer, Boolean>comparing(id -> !current.contains(id))
                      .thenComparing(load.byRack(named, oddCount(named.size())))
                      .thenComparingInt(load::replicas))
              .orElseThrow(
                  () ->
                      invalid(
                          named, "a majority needs an odd count, and there is no other broker")));
    }
    return brokers;
  }

  private static void check(MetadataState state, List<Integer> brokers, List<Integer> current) {
    if (brokers.isEmpty() || brokers.size() > TopicApis.MAX_REPLICAS) {
      throw invalid(brokers, "a partition has 1 to " + TopicApis.MAX_REPLICAS + " replicas");
    }
    if (Set.copyOf(brokers).size() < brokers.size()) {
      throw invalid(brokers, "a broker is named twice");
    }
    for (int id : brokers) {
      if (state.broker(id) == null
          || (requireNonNull(state.broker(id)).draining() && !current.contains(id))) {
        throw invalid(brokers, "broker " + id + " is unknown or is being decommissioned");
      }
    }
  }

  static InvalidReplicaAssignmentException invalid(List<Integer> brokers, String reason) {
    return new InvalidReplicaAssignmentException(
        "Cannot place a partition on brokers %.100s: %s".formatted(brokers, reason));
  }
}
