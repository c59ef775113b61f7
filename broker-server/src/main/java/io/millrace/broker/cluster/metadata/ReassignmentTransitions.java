package io.millrace.broker.cluster.metadata;

import io.millrace.broker.cluster.message.AssignedReplica;
import io.millrace.broker.cluster.message.ClaimChanges;
import io.millrace.broker.cluster.message.GroupTerm;
import io.millrace.broker.cluster.message.PartitionTarget;
import io.millrace.broker.cluster.message.ReplicaName;
import io.millrace.broker.cluster.message.ReplicasLeft;
import io.millrace.broker.cluster.message.SetTargets;
import io.millrace.broker.cluster.metadata.MetadataState.Step;
import io.millrace.broker.cluster.metadata.ReplicaEntry.Role;
import io.millrace.common.ErrorCode;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;

/**
 * What changes the target of existing groups does to a {@link MetadataState}.
 *
 * <p>A replica that shall go stays in the target as LEAVING until a leader of its group says that
 * the configuration lacks it, and only then may its directory go. Leaders work on a copy of this
 * state that can be old, so one could add a replica again that another just reported as gone. The
 * claim forbids that: before a leader changes members in its term it commits a claim and waits
 * until its copy contains it; reports of leaders of older terms count no more from then on.
 */
final class ReassignmentTransitions {

  private ReassignmentTransitions() {}

  /** A change that cannot be done; the whole command is refused. */
  private static final class Refused extends Exception {
    private static final long serialVersionUID = 1;
    private final ErrorCode code;

    Refused(ErrorCode code, String text) {
      super(text, null, false, false);
      this.code = code;
    }
  }

  static Step setTargets(MetadataState state, long index, SetTargets command) {
    TreeMap<RaftGroupId, PartitionEntry> changed = new TreeMap<>();
    try {
      if (command.getCancel() && command.getTargetsCount() == 0) {
        for (RaftGroupId key : state.groupKeys()) {
          cancel(state, key, changed);
        }
      }
      for (PartitionTarget target : command.getTargetsList()) {
        RaftGroupId key = RaftGroupId.of(target.getTopicId(), target.getPartition());
        if (key == null || state.group(key) == null) {
          throw new Refused(
              ErrorCode.UNKNOWN_PARTITION,
              "there is no partition " + target.getPartition() + " of that topic any more");
        }
        if (command.getCancel()) {
          cancel(state, key, changed);
        } else {
          changed.put(key, retargeted(state, key, brokersOf(state, key, target)));
        }
      }
    } catch (Refused refused) {
      return MetadataTransitions.refused(state, index, refused.code, refused.getMessage());
    }
    return done(state, index, changed);
  }

  private static Step done(
      MetadataState state, long index, TreeMap<RaftGroupId, PartitionEntry> changed) {
    return new Step(
        state.changed(index, draft -> changed.forEach(draft::putGroup)),
        MetadataResults.done(index));
  }

  private static List<BrokerEntry> brokersOf(
      MetadataState state, RaftGroupId key, PartitionTarget target) throws Refused {
    PartitionEntry entry = state.group(key);
    List<BrokerEntry> brokers = new ArrayList<>();
    Set<Integer> seen = new HashSet<>();
    for (AssignedReplica replica : target.getReplicasList()) {
      BrokerEntry broker = state.broker(replica.getBroker());
      if (broker == null
          || !Uuids.isUuid(replica.getIncarnation())
          || !broker.incarnation().equals(Uuids.of(replica.getIncarnation()))) {
        throw new Refused(
            ErrorCode.REJECTED,
            "broker "
                + replica.getBroker()
                + " is not registered with the data directory that the plan names: plan again");
      }
      if (!seen.add(broker.id())) {
        throw new Refused(ErrorCode.REJECTED, key + ": broker " + broker.id() + " is named twice");
      }
      if (broker.draining() && !hasPlace(entry, broker)) {
        throw new Refused(
            ErrorCode.REJECTED,
            "broker " + broker.id() + " is being decommissioned and takes no new replicas");
      }
      brokers.add(broker);
    }
    int wanted = key.isMetadata() ? oddOf(brokers.size()) : state.replicasOf(key);
    if (brokers.size() != wanted) {
      throw new Refused(
          ErrorCode.REJECTED,
          key + ": " + brokers.size() + " brokers are named for " + wanted + " replicas");
    }
    return brokers;
  }

  /** The metadata group has an odd number of voters, so that one more is no loss. */
  private static int oddOf(int count) {
    return count % 2 == 1 ? count : count + 1;
  }

  private static boolean hasPlace(PartitionEntry entry, BrokerEntry broker) {
    return entry.replicas().stream()
        .anyMatch(r -> r.isOn(broker.id(), broker.incarnation()) && !r.isLeaving());
  }

  private static void cancel(
      MetadataState state, RaftGroupId key, TreeMap<RaftGroupId, PartitionEntry> changed) {
    PartitionEntry entry = state.group(key);
    List<BrokerEntry> brokers = new ArrayList<>();
    for (int id : entry.previousBrokers()) {
      if (state.broker(id) != null) {
        brokers.add(state.broker(id));
      }
    }
    // With a broker that was forgotten meanwhile there is nothing to go back to.
    if (!entry.previousBrokers().isEmpty() && brokers.size() == entry.previousBrokers().size()) {
      changed.put(key, retargeted(state, key, brokers));
    }
  }

  /**
   * The target for these brokers: what they have already stays what it is, others get a new idx.
   */
  static PartitionEntry retargeted(
      MetadataState state, RaftGroupId key, List<BrokerEntry> brokers) {
    PartitionEntry entry = state.group(key);
    List<ReplicaEntry> wanted = new ArrayList<>();
    List<ReplicaEntry> others = new ArrayList<>(entry.replicas());
    int lastIdx = entry.lastIdx();
    for (BrokerEntry broker : brokers) {
      ReplicaEntry present = entry.onBroker(broker.id());
      if (present != null && present.isOn(broker.id(), broker.incarnation())) {
        others.remove(present);
        wanted.add(present.withRole(Role.VOTER));
      } else {
        wanted.add(new ReplicaEntry(broker.id(), broker.incarnation(), ++lastIdx, false));
      }
    }
    for (ReplicaEntry other : others) {
      boolean learns = key.isMetadata() && !other.isLeaving();
      wanted.add(other.withRole(learns ? Role.LEARNER : Role.LEAVING));
    }
    PartitionEntry changed = entry.withReplicas(wanted).withLastIdx(lastIdx);
    if (!changed.isChanging() || key.isMetadata()) {
      return changed.withPreviousBrokers(List.of());
    }
    return entry.isChanging()
        ? changed
        : changed.withPreviousBrokers(entry.voters().stream().map(ReplicaEntry::broker).toList());
  }

  static Step claimChanges(MetadataState state, long index, ClaimChanges command) {
    TreeMap<RaftGroupId, PartitionEntry> changed = new TreeMap<>();
    for (GroupTerm group : command.getGroupsList()) {
      RaftGroupId key = RaftGroupId.of(group.getTopicId(), group.getPartition());
      PartitionEntry entry = key == null ? null : state.group(key);
      if (entry != null && group.getTerm() > entry.changeTerm()) {
        // Whoever leads, the group has a leader: nobody has to make itself the only member now.
        changed.put(key, entry.withChangeTerm(group.getTerm()).withSoleSurvivor(null));
      }
    }
    return done(state, index, changed);
  }

  static Step replicasLeft(MetadataState state, long index, ReplicasLeft command) {
    GroupTerm group = command.getGroup();
    RaftGroupId key = RaftGroupId.of(group.getTopicId(), group.getPartition());
    PartitionEntry entry = key == null ? null : state.group(key);
    if (entry == null) {
      return MetadataTransitions.refused(
          state, index, ErrorCode.UNKNOWN_PARTITION, "there is no such partition any more");
    }
    if (group.getTerm() != entry.changeTerm()) {
      return MetadataTransitions.refused(
          state,
          index,
          ErrorCode.STALE_TERM,
          key
              + ": the leader of term "
              + group.getTerm()
              + " reports, the one of term "
              + entry.changeTerm()
              + " changes its members");
    }
    List<ReplicaEntry> stay = new ArrayList<>(entry.replicas());
    List<ReplicaEntry> removed = new ArrayList<>(entry.removed());
    for (ReplicaName name : command.getReplicasList()) {
      ReplicaEntry left = entry.replica(name.getBroker(), name.getIdx());
      if (left != null && left.isLeaving() && stay.size() > 1) {
        stay.remove(left);
        BrokerEntry broker = state.broker(left.broker());
        // A directory that is gone with its broker's earlier life will never be reported as gone.
        if (broker != null && left.isOn(broker.id(), broker.incarnation())) {
          removed.add(left);
        }
      }
    }
    PartitionEntry changed = entry.withReplicas(stay).withRemoved(removed);
    TreeMap<RaftGroupId, PartitionEntry> one = new TreeMap<>();
    one.put(key, changed.isChanging() ? changed : changed.withPreviousBrokers(List.of()));
    return done(state, index, one);
  }
}
