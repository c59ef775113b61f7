package io.millrace.broker.cluster;

import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.protocol.topic.Racks;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Deterministically chooses brokers for new replicas.
 *
 * <p>The broker with the fewest preferred leaders becomes the preferred leader. Followers go to the
 * brokers with the fewest replicas. Ties go to brokers with more leaders, since the others will be
 * chosen as leaders next. Both counts differ by at most 1 between brokers, or by 3 with mixed
 * replication factors.
 *
 * <p>{@link Racks} come before the counts, so the brokers of a small rack get more replicas.
 */
public final class Placement {

  private Placement() {}

  /** Mutable counts of replicas and preferred leaders per broker, and the brokers' racks. */
  public static final class Load {
    private final Map<Integer, Integer> replicas = new HashMap<>();
    private final Map<Integer, Integer> leaders = new HashMap<>();

    private final Racks racks;

    public Load(Racks racks) {
      this.racks = racks;
    }

    public static Load of(MetadataState state) {
      Load load = new Load(state.racks());
      for (TopicEntry topic : state.topics()) {
        for (PartitionEntry partition : topic.partitions()) {
          load.add(partition.voterBrokers());
        }
      }
      return load;
    }

    /** Counts a partition, given its brokers with the preferred leader first. */
    public void add(List<Integer> brokers) {
      brokers.forEach(broker -> replicas.merge(broker, 1, Integer::sum));
      leaders.merge(brokers.get(0), 1, Integer::sum);
    }

    /** Undoes {@link #add}. */
    public void remove(List<Integer> brokers) {
      brokers.forEach(broker -> replicas.merge(broker, -1, Integer::sum));
      leaders.merge(brokers.get(0), -1, Integer::sum);
    }

    /** Orders the candidates for a partition by how well their racks suit its other brokers. */
    public Comparator<Integer> byRack(Collection<Integer> others, int voters) {
      return Comparator.comparingInt(broker -> racks.excess(broker, others, voters));
    }

    public int replicas(int broker) {
      return replicas.getOrDefault(broker, 0);
    }

    public int leaders(int broker) {
      return leaders.getOrDefault(broker, 0);
    }
  }

  /**
   * Places new partitions and adds them to {@code load}.
   *
   * @param brokers available brokers
   * @param down unavailable brokers, used as followers if too few are available or their rack is
   *     needed
   * @return the brokers of each partition, preferred leader first
   * @throws IllegalArgumentException if there are fewer brokers than replicas
   */
  public static List<List<Integer>> place(
      int partitions,
      int replicas,
      Collection<Integer> brokers,
      Collection<Integer> down,
      Load load) {
    if (replicas < 1 || brokers.isEmpty() || replicas > brokers.size() + down.size()) {
      throw new IllegalArgumentException(
          "cannot place %s replicas on %s available and %s unavailable brokers"
              .formatted(replicas, brokers.size(), down.size()));
    }

    List<List<Integer>> placed = new ArrayList<>(partitions);
    for (int p = 0; p < partitions; p++) {
      List<Integer> chosen = placeOne(replicas, brokers, down, load);
      load.add(chosen);
      placed.add(chosen);
    }
    return placed;
  }

  /**
   * Changes the number of replicas of a partition, and updates the replica counts of {@code load}.
   * The partition keeps as many of its brokers as it can, and gains the least loaded ones. If it
   * must drop some, the unavailable ones go first. The leader stays, because it is the only one
   * that is known to have all records. If an unfinished move has already taken the leader out of
   * {@code current}, it still leads until a remaining replica has caught up.
   *
   * @param current its brokers, preferred leader first
   * @param leader its current leader, which may be another broker
   * @param available at least {@code replicas} brokers that may take new replicas
   * @return its new brokers, preferred leader first
   */
  static List<Integer> resize(
      List<Integer> current, int leader, int replicas, List<Integer> available, Load load) {
    List<Integer> brokers = new ArrayList<>(current);
    while (brokers.size() < replicas) {
      Integer added =
          available.stream()
              .filter(broker -> !brokers.contains(broker))
              .min(load.byRack(brokers, replicas).thenComparingInt(load::replicas))
              .orElseThrow();
      brokers.add(added);
      load.replicas.merge(added, 1, Integer::sum);
    }
    Comparator<Integer> worthKeeping =
        Comparator.<Integer, Boolean>comparing(broker -> broker == leader)
            .thenComparing(available::contains)
            .thenComparing(load.byRack(brokers, replicas).reversed())
            .thenComparing(current.get(0)::equals)
            .thenComparingInt(broker -> -load.replicas(broker));
    while (brokers.size() > replicas) {
      Integer dropped = Collections.min(brokers, worthKeeping);
      brokers.remove(dropped);
      load.replicas.merge(dropped, -1, Integer::sum);
    }
    return brokers;
  }

  private static List<Integer> placeOne(
      int replicas, Collection<Integer> brokers, Collection<Integer> down, Load load) {
    Comparator<Integer> byLeaders =
        replicas == 1
            // Without followers, this choice has to balance both counts.
            ? Comparator.<Integer>comparingInt(b -> load.replicas(b) + load.leaders(b))
                .thenComparingInt(load::leaders)
            : Comparator.<Integer>comparingInt(load::leaders).thenComparingInt(load::replicas);
    int leader = brokers.stream().min(byLeaders.thenComparing(b -> b)).orElseThrow();
    List<Integer> chosen = new ArrayList<>(replicas);
    chosen.add(leader);
    Comparator<Integer> byPreference =
        load.byRack(chosen, replicas)
            .thenComparing(down::contains)
            .thenComparingInt(load::replicas)
            .thenComparingInt(b -> -load.leaders(b))
            .thenComparing(b -> b);
    while (chosen.size() < replicas) {
      // The partition must be usable at once, so its first majority comes from available brokers.
      boolean needsAvailable = chosen.size() <= replicas / 2 && chosen.size() < brokers.size();
      Stream<Integer> candidates =
          needsAvailable ? brokers.stream() : Stream.concat(brokers.stream(), down.stream());
      chosen.add(candidates.filter(b -> !chosen.contains(b)).min(byPreference).orElseThrow());
    }
    return chosen;
  }
}
