package io.millrace.broker.cluster.metadata;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.UUID;

/**
 * The target of one Raft group, and what is left of earlier targets.
 *
 * @param replicas wanted ones first, of which the first is the preferred leader, then those that
 *     leave; never empty
 * @param initialVoters brokers of the first replicas, which have idx 0: the configuration with
 *     which the group began, whatever became of it since. A founder that starts late must not begin
 *     with any other, or it could found a group of its own
 * @param lastIdx highest idx that was given out; each is given out once
 * @param changeTerm of the leader that changes the members; what older ones report counts no more
 * @param previousBrokers brokers before the change that is under way, preferred leader first; empty
 *     without a change that can be undone
 * @param removed in no configuration any more; the proof that their directories may be deleted
 * @param soleSurvivor a majority was lost, and this replica makes itself the only member; null = no
 */
public record PartitionEntry(
    List<ReplicaEntry> replicas,
    List<Integer> initialVoters,
    int lastIdx,
    long changeTerm,
    List<Integer> previousBrokers,
    List<ReplicaEntry> removed,
    RaftMember soleSurvivor) {

  static final Comparator<ReplicaEntry> BY_NAME =
      Comparator.comparingInt(ReplicaEntry::broker).thenComparingInt(ReplicaEntry::idx);

  public PartitionEntry {
    replicas = List.copyOf(replicas);
    initialVoters = List.copyOf(initialVoters);
    previousBrokers = List.copyOf(previousBrokers);
    removed = removed.stream().sorted(BY_NAME).toList();
  }

  /** A new group. */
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

  /** The replica on a broker, the newest one if there is one that leaves beside it; or null. */
  public ReplicaEntry onBroker(int broker) {
    ReplicaEntry found = null;
    for (ReplicaEntry replica : replicas) {
      if (replica.broker() == broker && (found == null || replica.idx() > found.idx())) {
        found = replica;
      }
    }
    return found;
  }

  /** Null if there is none. */
  public ReplicaEntry replica(int broker, int idx) {
    return find(replicas, broker, idx);
  }

  /** What was removed of a data directory and may still be there, or null. */
  public ReplicaEntry removedOn(int broker, UUID incarnation) {
    for (ReplicaEntry replica : removed) {
      if (replica.isOn(broker, incarnation)) {
        return replica;
      }
    }
    return null;
  }

  private static ReplicaEntry find(List<ReplicaEntry> list, int broker, int idx) {
    for (ReplicaEntry replica : list) {
      if (replica.broker() == broker && replica.idx() == idx) {
        return replica;
      }
    }
    return null;
  }

  /** Those that shall vote, the preferred leader first. */
  public List<ReplicaEntry> voters() {
    return replicas.stream().filter(r -> r.role() == ReplicaEntry.Role.VOTER).toList();
  }

  public List<ReplicaEntry> leaving() {
    return replicas.stream().filter(ReplicaEntry::isLeaving).toList();
  }

  /** True of a replica that was given its name and left for good. */
  public boolean isRetired(int broker, int idx) {
    return idx <= lastIdx && replica(broker, idx) == null;
  }

  /** A change of its members is under way. */
  public boolean isChanging() {
    return replicas.stream().anyMatch(ReplicaEntry::isLeaving);
  }

  PartitionEntry with(ReplicaEntry changed) {
    List<ReplicaEntry> copy = new ArrayList<>(replicas);
    copy.replaceAll(r -> r.broker() == changed.broker() && r.idx() == changed.idx() ? changed : r);
    return withReplicas(copy);
  }

  PartitionEntry withReplicas(List<ReplicaEntry> newReplicas) {
    return new PartitionEntry(
        newReplicas, initialVoters, lastIdx, changeTerm, previousBrokers, removed, soleSurvivor);
  }

  PartitionEntry withLastIdx(int newLastIdx) {
    return new PartitionEntry(
        replicas, initialVoters, newLastIdx, changeTerm, previousBrokers, removed, soleSurvivor);
  }

  PartitionEntry withChangeTerm(long newTerm) {
    return new PartitionEntry(
        replicas, initialVoters, lastIdx, newTerm, previousBrokers, removed, soleSurvivor);
  }

  PartitionEntry withPreviousBrokers(List<Integer> brokers) {
    return new PartitionEntry(
        replicas, initialVoters, lastIdx, changeTerm, brokers, removed, soleSurvivor);
  }

  PartitionEntry withRemoved(List<ReplicaEntry> newRemoved) {
    return new PartitionEntry(
        replicas, initialVoters, lastIdx, changeTerm, previousBrokers, newRemoved, soleSurvivor);
  }

  PartitionEntry withSoleSurvivor(RaftMember survivor) {
    return new PartitionEntry(
        replicas, initialVoters, lastIdx, changeTerm, previousBrokers, removed, survivor);
  }
}
