package io.millrace.broker.cluster.controller;

import io.millrace.broker.cluster.Placement;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.protocol.topic.Racks;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.IntPredicate;
import java.util.stream.Stream;

/**
 * Deterministically plans the reassignment of existing partitions.
 *
 * <p>A plan first moves replicas off draining brokers, and out of a rack that has a majority of
 * their partition. Without undoing that, it then moves replicas from the most loaded broker to the
 * least loaded one until their counts differ by at most one or no move helps. Each move lowers the
 * sum of squared counts, so planning terminates.
 */
public final class ReassignmentPlanner {

  private final MetadataState state;
  private final IntPredicate up;
  private final Racks racks;
  private final TreeSet<Integer> destinations = new TreeSet<>();
  private final Placement.Load load;
  private final TreeMap<RaftGroupId, List<Integer>> targets = new TreeMap<>();

  private ReassignmentPlanner(MetadataState state, Collection<String> topics, IntPredicate up) {
    this.state = state;
    this.up = up;
    this.racks = state.racks();
    this.load = Placement.Load.of(state);
    state.brokers().stream().filter(b -> !b.draining()).forEach(b -> destinations.add(b.id()));
    for (TopicEntry topic : state.topics()) {
      if (topics.isEmpty() || topics.contains(topic.name())) {
        for (int p = 0; p < topic.partitions().size(); p++) {
          List<Integer> brokers = topic.existingPartition(p).voterBrokers();
          targets.put(new RaftGroupId(topic.id(), p), new ArrayList<>(brokers));
        }
      }
    }
  }

  /**
   * Plans moves off draining brokers.
   *
   * @param maxNewMoves maximum number of new reassignments. Ongoing ones are always updated,
   *     because they may be waiting for a draining broker.
   * @param up brokers to prefer as destinations
   */
  static Map<RaftGroupId, List<Integer>> drain(
      MetadataState state, long maxNewMoves, IntPredicate up) {
    ReassignmentPlanner planner = new ReassignmentPlanner(state, List.of(), up);
    planner.moveOffDrainingBrokers(maxNewMoves);
    return planner.plan();
  }

  /** Plans moves that balance the replica counts. An empty {@code topics} means all topics. */
  public static Map<RaftGroupId, List<Integer>> even(
      MetadataState state, Collection<String> topics) {
    ReassignmentPlanner planner = new ReassignmentPlanner(state, topics, broker -> true);
    planner.moveOffDrainingBrokers(Long.MAX_VALUE);
    planner.spreadOverRacks();
    while (planner.moveOne()) {
      // Repeat until no move helps.
    }
    return planner.plan();
  }

  /**
   * Returns new voters for the metadata group, or empty if no change is needed. Draining voters are
   * replaced if possible and dropped otherwise. A rack with a majority gives up one vote at a time.
   *
   * @param up brokers to prefer as voters. The group grows only by these.
   */
  static Optional<List<Integer>> metadataVoters(MetadataState state, IntPredicate up) {
    PartitionEntry raftGroup = state.metadataGroup();
    if (raftGroup == null) {
      return Optional.empty();
    }
    List<Integer> present = raftGroup.voterBrokers();
    List<Integer> voters = new ArrayList<>(present);
    voters.removeIf(id -> state.broker(id) != null && state.existingBroker(id).draining());
    boolean replacing = voters.size() < present.size();
    if (replacing) {
      // A target cannot name an initial voter that never registered.
      voters.removeIf(id -> state.broker(id) == null);
    } else if (raftGroup.isChanging()) {
      return Optional.empty();
    }
    state.brokers().stream()
        .filter(b -> !b.draining() && !present.contains(b.id()))
        .map(BrokerEntry::id)
        .filter(id -> replacing || up.test(id))
        .sorted(Comparator.comparing(id -> !up.test(id)))
        .limit(Math.max(3, present.size()) - voters.size())
        .forEach(voters::add);
    // An even number of voters tolerates no additional failure.
    if (voters.size() % 2 == 0 && !voters.equals(present)) {
      voters.remove(
          voters.stream()
              .filter(id -> !up.test(id))
              .findFirst()
              .orElse(voters.get(voters.size() - 1)));
    }
    if (voters.equals(present)
        && voters.stream().allMatch(id -> state.broker(id) != null && up.test(id))) {
      List<Integer> candidates =
          state.brokers().stream()
              .filter(b -> !b.draining() && up.test(b.id()))
              .map(BrokerEntry::id)
              .toList();
      rackMoves(state.racks(), present, candidates)
          .findFirst()
          .ifPresent(move -> voters.set(voters.indexOf(move.from), move.to));
    }
    return Set.copyOf(voters).equals(Set.copyOf(present)) ? Optional.empty() : Optional.of(voters);
  }

  private record Move(int from, int to) {}

  /** Returns the moves that take a voter out of a rack that has too many. */
  private static Stream<Move> rackMoves(
      Racks racks, List<Integer> brokers, Collection<Integer> candidates) {
    return candidates.stream()
        .filter(to -> !brokers.contains(to))
        .flatMap(to -> brokers.stream().map(from -> new Move(from, to)))
        .filter(move -> racks.costOfMove(brokers, move.from, move.to) < 0);
  }

  private void spreadOverRacks() {
    Comparator<Move> byBalance =
        Comparator.comparingInt(move -> load.replicas(move.to) - load.replicas(move.from));
    for (Map.Entry<RaftGroupId, List<Integer>> target : targets.entrySet()) {
      if (state.existingRaftGroup(target.getKey()).isChanging()) {
        continue;
      }
      List<Integer> brokers = target.getValue();
      Optional<Move> best;
      while ((best = rackMoves(racks, brokers, destinations).min(byBalance)).isPresent()) {
        replace(brokers, brokers.indexOf(best.get().from), best.get().to);
      }
    }
  }

  private void moveOffDrainingBrokers(long maxNewMoves) {
    long started = 0;
    for (Map.Entry<RaftGroupId, List<Integer>> target : targets.entrySet()) {
      boolean changes = state.existingRaftGroup(target.getKey()).isChanging();
      if ((changes || started < maxNewMoves)
          && moveOffDrainingBrokers(target.getValue())
          && !changes) {
        started++;
      }
    }
  }

  /** Moves one partition off draining brokers, and returns whether it changed. */
  private boolean moveOffDrainingBrokers(List<Integer> brokers) {
    boolean moves = false;
    for (int broker : List.copyOf(brokers)) {
      Optional<Integer> to =
          destinations.contains(broker) ? Optional.empty() : successorOf(broker, brokers);
      if (to.isPresent()) {
        replace(brokers, brokers.indexOf(broker), to.get());
        moves = true;
      }
    }
    return moves;
  }

  /** Prefers a broker that is up, then one in a suitable rack, then the least loaded one. */
  private Optional<Integer> successorOf(int leaving, List<Integer> brokers) {
    return destinations.stream()
        .filter(b -> !brokers.contains(b))
        .min(
            Comparator.<Integer, Boolean>comparing(b -> !up.test(b))
                .thenComparing(b -> racks.costOfMove(brokers, leaving, b))
                .thenComparing(load::replicas)
                .thenComparing(b -> b));
  }

  private boolean moveOne() {
    List<Integer> byLoad = new ArrayList<>(destinations);
    byLoad.sort(Comparator.comparingInt(load::replicas).thenComparing(b -> b));
    for (int high = byLoad.size() - 1; high > 0; high--) {
      for (int low = 0; low < high; low++) {
        int from = byLoad.get(high);
        int to = byLoad.get(low);
        if (load.replicas(from) - load.replicas(to) < 2) {
          break;
        }
        for (Map.Entry<RaftGroupId, List<Integer>> target : targets.entrySet()) {
          List<Integer> brokers = target.getValue();
          int position = brokers.indexOf(from);
          // Skip partitions that are already being reassigned.
          if (position >= 0
              && !brokers.contains(to)
              && racks.costOfMove(brokers, from, to) <= 0
              && !state.existingRaftGroup(target.getKey()).isChanging()) {
            replace(brokers, position, to);
            return true;
          }
        }
      }
    }
    return false;
  }

  private void replace(List<Integer> brokers, int position, int to) {
    load.remove(brokers);
    brokers.set(position, to);
    // Keep preferred leaders balanced too.
    int leader =
        Collections.min(brokers, Comparator.comparingInt(load::leaders).thenComparing(b -> b));
    brokers.remove(Integer.valueOf(leader));
    brokers.add(0, leader);
    load.add(brokers);
  }

  private Map<RaftGroupId, List<Integer>> plan() {
    Map<RaftGroupId, List<Integer>> plan = new TreeMap<>(targets);
    // Reordering the same brokers is not a move.
    plan.entrySet()
        .removeIf(
            e -> state.existingRaftGroup(e.getKey()).voterBrokers().containsAll(e.getValue()));
    return plan;
  }
}
