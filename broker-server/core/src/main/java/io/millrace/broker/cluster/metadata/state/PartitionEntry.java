package io.millrace.broker.cluster.metadata.state;

import io.millrace.broker.raft.RaftMember;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;

/**
 * The target membership of a Raft group. Only {@code replicas} matters until the group is
 * reassigned.
 *
 * @param replicas the preferred leader, then the other voters, then learners and leaving replicas
 * @param initialVoters brokers in the group's first configuration. A replica with generation 0 must
 *     bootstrap with exactly these, or it could form a separate group.
 * @param lastGeneration highest generation assigned so far
 * @param changeTerm term of the leader that may change the membership; older leaders are fenced
 * @param previousBrokers the assignment that cancelling restores, or empty. It is set until the
 *     leader has reported that the Raft configuration matches the target.
 * @param removed replicas that have left the configuration and whose directories may be deleted
 * @param soleSurvivor the replica that must make itself the only voter in an unsafe recovery, or
 *     null
 */
public record PartitionEntry(
    List<ReplicaEntry> replicas,
    List<Integer> initialVoters,
    int lastGeneration,
    long changeTerm,
    List<Integer> previousBrokers,
    List<ReplicaEntry> removed,
    @Nullable RaftMember soleSurvivor) {

  static final Comparator<ReplicaEntry> BY_NAME =
      Comparator.comparingInt(ReplicaEntry::broker).thenComparingInt(ReplicaEntry::generation);

  public PartitionEntry {
    replicas = List.copyOf(replicas);
    initialVoters = List.copyOf(initialVoters);
    previousBrokers = List.copyOf(previousBrokers);
    removed = removed.stream().sorted(BY_NAME).toList();
  }

  /** Creates the entry of a new Raft group. */
  public PartitionEntry(List<ReplicaEntry> replicas) {
    this(
        replicas,
        replicas.stream().map(ReplicaEntry::broker).toList(),
        0,
        0,
        List.of(),
        List.of(),
        null);
  }

  /** Returns the newest replica on a broker, or null. */
  public @Nullable ReplicaEntry onBroker(int broker) {
    ReplicaEntry found = null;
    for (ReplicaEntry replica : replicas) {
      if (replica.broker() == broker
          && (found == null || replica.generation() > found.generation())) {
        found = replica;
      }
    }
    return found;
  }

  /** Returns the replica, or null. */
  public @Nullable ReplicaEntry replica(int broker, int generation) {
    for (ReplicaEntry replica : replicas) {
      if (replica.broker() == broker && replica.generation() == generation) {
        return replica;
      }
    }
    return null;
  }

  /** Returns the target voters, preferred leader first. */
  public List<ReplicaEntry> voters() {
    return replicas.stream().filter(r -> r.role() == ReplicaEntry.Role.VOTER).toList();
  }

  public List<Integer> voterBrokers() {
    return voters().stream().map(ReplicaEntry::broker).toList();
  }

  public List<ReplicaEntry> leaving() {
    return replicas.stream().filter(ReplicaEntry::isLeaving).toList();
  }

  /**
   * Returns whether the generation was assigned in the past and the replica is no longer in the
   * target.
   */
  public boolean isRetired(int broker, int generation) {
    return generation <= lastGeneration && replica(broker, generation) == null;
  }

  /** Returns whether a change of the assigned brokers is unfinished, and can be cancelled. */
  public boolean isReassigning() {
    return !previousBrokers.isEmpty();
  }

  /**
   * Returns whether a replica is still waiting to be added or removed, because of a reassignment or
   * because its data directory was replaced.
   */
  public boolean isChanging() {
    return isReassigning() || !leaving().isEmpty();
  }

  /** Returns whether the number of voters is still on its way up or down. */
  public boolean isResizing() {
    return isReassigning() && previousBrokers.size() != voters().size();
  }

  /** Returns a target in which one member votes, and the other voters are learners. */
  public PartitionEntry withOnlyVoter(RaftMember voter) {
    List<ReplicaEntry> copy = new ArrayList<>(replicas);
    copy.replaceAll(r -> r.isLeaving() ? r : r.withRole(ReplicaEntry.Role.LEARNER));
    copy.replaceAll(r -> r.member().equals(voter) ? r.withRole(ReplicaEntry.Role.VOTER) : r);
    return withReplicas(copy);
  }

  public PartitionEntry with(ReplicaEntry changed) {
    List<ReplicaEntry> copy = new ArrayList<>(replicas);
    copy.replaceAll(
        r ->
            r.broker() == changed.broker() && r.generation() == changed.generation() ? changed : r);
    return withReplicas(copy);
  }

  public PartitionEntry withReplicas(List<ReplicaEntry> newReplicas) {
    return withReplicas(newReplicas, lastGeneration);
  }

  /** Like {@link #withReplicas(List)}, for a list that may have replicas of new generations. */
  public PartitionEntry withReplicas(List<ReplicaEntry> newReplicas, int newLastGeneration) {
    return new PartitionEntry(
        newReplicas,
        initialVoters,
        newLastGeneration,
        changeTerm,
        previousBrokers,
        removed,
        soleSurvivor);
  }

  public PartitionEntry withChangeTerm(long newTerm) {
    return new PartitionEntry(
        replicas, initialVoters, lastGeneration, newTerm, previousBrokers, removed, soleSurvivor);
  }

  public PartitionEntry withPreviousBrokers(List<Integer> brokers) {
    return new PartitionEntry(
        replicas, initialVoters, lastGeneration, changeTerm, brokers, removed, soleSurvivor);
  }

  public PartitionEntry withRemoved(List<ReplicaEntry> newRemoved) {
    return new PartitionEntry(
        replicas,
        initialVoters,
        lastGeneration,
        changeTerm,
        previousBrokers,
        newRemoved,
        soleSurvivor);
  }

  public PartitionEntry withSoleSurvivor(@Nullable RaftMember survivor) {
    return new PartitionEntry(
        replicas, initialVoters, lastGeneration, changeTerm, previousBrokers, removed, survivor);
  }

  public PartitionEntry withoutRemoved(Predicate<ReplicaEntry> gone) {
    return withRemoved(removed.stream().filter(gone.negate()).toList());
  }
}
