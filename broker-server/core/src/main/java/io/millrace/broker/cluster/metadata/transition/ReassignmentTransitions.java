package io.millrace.broker.cluster.metadata.transition;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.message.ClaimChanges;
import io.millrace.broker.cluster.message.GroupTerm;
import io.millrace.broker.cluster.message.LossAccepted;
import io.millrace.broker.cluster.message.PartitionTarget;
import io.millrace.broker.cluster.message.ReplicaName;
import io.millrace.broker.cluster.message.ReplicasLeft;
import io.millrace.broker.cluster.message.SetTargets;
import io.millrace.broker.cluster.metadata.state.AcceptedLoss;
import io.millrace.broker.cluster.metadata.state.BrokerEntry;
import io.millrace.broker.cluster.metadata.state.MetadataImages;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.cluster.metadata.state.MetadataState.Draft;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry.Role;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.RejectedException;
import io.millrace.common.ErrorCode;
import java.util.ArrayList;
import java.util.List;

/**
 * Applies the commands that change the membership of existing Raft groups.
 *
 * <p>A replica stays {@code LEAVING} until its group's leader reports that it has left the
 * configuration. Only then is its directory deleted. A new leader with stale metadata could add it
 * back just as the old leader reports it. To prevent that, a leader commits a claim for its term
 * before changing anything, and reports from other terms are rejected.
 */
final class ReassignmentTransitions {

  /** Added to the index by a metadata recovery. It exceeds any plausible number of lost entries. */
  static final long SKIPPED_BY_RECOVERY = 1_000_000_000;

  private ReassignmentTransitions() {}

  static void setTargets(MetadataState state, Draft draft, SetTargets command) {
    if (command.getCancel() && command.getTargetsCount() == 0) {
      state.raftGroupIds().forEach(id -> cancel(state, draft, id));
    }
    for (PartitionTarget target : command.getTargetsList()) {
      RaftGroupId id = state.requireRaftGroup(target.getTopicId(), target.getPartition());
      if (command.getCancel()) {
        cancel(state, draft, id);
      } else {
        setTarget(state, draft, id, validate(state, id, target, command.getResize()));
      }
    }
  }

  /** Also updates the topic's replication factor, which is that of its smallest partition. */
  private static void setTarget(
      MetadataState state, Draft draft, RaftGroupId id, List<BrokerEntry> brokers) {
    draft.putRaftGroup(id, reassign(state, id, brokers));
    if (!id.isMetadata()) {
      TopicEntry topic = requireNonNull(draft.topic(id.topicId()));
      int replicas = topic.replicaCounts().min().orElseThrow();
      if (replicas != topic.settings().getReplicas()) {
        draft.putTopic(topic.with(topic.overrides().toBuilder().setReplicas(replicas).build()));
      }
    }
  }

  private static List<BrokerEntry> validate(
      MetadataState state, RaftGroupId id, PartitionTarget target, boolean resize) {
    List<BrokerEntry> brokers =
        MetadataTransitions.resolve(state, target.getReplicasList(), ErrorCode.REJECTED);
    for (BrokerEntry broker : brokers) {
      if (broker.draining() && !isAssigned(state.existingRaftGroup(id), broker)) {
        throw new RejectedException(
            "broker %d is being decommissioned and takes no new replicas", broker.id());
      }
    }
    int odd = brokers.size() | 1;
    int required = id.isMetadata() || resize ? odd : state.existingRaftGroup(id).voters().size();
    if (brokers.size() != required) {
      throw new RejectedException(
          "%s: %d brokers are named for %d replicas", state.nameOf(id), brokers.size(), required);
    }
    return brokers;
  }

  private static boolean isAssigned(PartitionEntry raftGroup, BrokerEntry broker) {
    return raftGroup.replicas().stream()
        .anyMatch(r -> r.isOn(broker.id(), broker.incarnation()) && !r.isLeaving());
  }

  /** Restores the previous assignment, unless one of its brokers has been forgotten since. */
  private static void cancel(MetadataState state, Draft draft, RaftGroupId id) {
    List<Integer> previous = state.existingRaftGroup(id).previousBrokers();
    if (!previous.isEmpty() && previous.stream().allMatch(b -> state.broker(b) != null)) {
      setTarget(state, draft, id, previous.stream().map(state::existingBroker).toList());
    }
  }

  /** Makes the brokers the target voters. Existing replicas keep their generation. */
  private static PartitionEntry reassign(
      MetadataState state, RaftGroupId id, List<BrokerEntry> brokers) {
    PartitionEntry raftGroup = state.existingRaftGroup(id);
    List<ReplicaEntry> replicas = new ArrayList<>();
    List<ReplicaEntry> others = new ArrayList<>(raftGroup.replicas());
    int lastGeneration = raftGroup.lastGeneration();
    for (BrokerEntry broker : brokers) {
      ReplicaEntry existing = raftGroup.onBroker(broker.id());
      if (existing != null && state.isRegistered(existing)) {
        others.remove(existing);
        replicas.add(existing.withRole(Role.VOTER));
      } else {
        replicas.add(new ReplicaEntry(broker.id(), broker.incarnation(), ++lastGeneration, false));
      }
    }
    for (ReplicaEntry other : others) {
      boolean learner = id.isMetadata() && !other.isLeaving();
      replicas.add(other.withRole(learner ? Role.LEARNER : Role.LEAVING));
    }
    PartitionEntry changed = raftGroup.withReplicas(replicas, lastGeneration);
    if (id.isMetadata() || raftGroup.isReassigning()) {
      return changed;
    }
    boolean resized = brokers.size() != raftGroup.voters().size();
    boolean moved = changed.isChanging() && !raftGroup.isChanging();
    return resized || moved ? changed.withPreviousBrokers(raftGroup.voterBrokers()) : changed;
  }

  static void claimChanges(MetadataState state, Draft draft, ClaimChanges command) {
    for (GroupTerm claim : command.getGroupsList()) {
      RaftGroupId id = RaftGroupId.of(claim.getTopicId(), claim.getPartition());
      PartitionEntry raftGroup = id == null ? null : state.raftGroup(id);
      if (id != null && raftGroup != null && claim.getTerm() > raftGroup.changeTerm()) {
        // The group has a leader again, which completes any unsafe recovery.
        draft.putRaftGroup(id, raftGroup.withChangeTerm(claim.getTerm()).withSoleSurvivor(null));
      }
    }
  }

  static void replicasLeft(MetadataState state, Draft draft, ReplicasLeft command) {
    GroupTerm leader = command.getGroup();
    RaftGroupId id = state.requireRaftGroup(leader.getTopicId(), leader.getPartition());
    PartitionEntry raftGroup = state.existingRaftGroup(id);
    if (leader.getTerm() != raftGroup.changeTerm()) {
      throw new RejectedException(
          ErrorCode.STALE_TERM,
          "%s: the report is from term %d, but term %d has claimed membership changes",
          state.nameOf(id),
          leader.getTerm(),
          raftGroup.changeTerm());
    }
    List<ReplicaEntry> replicas = new ArrayList<>(raftGroup.replicas());
    List<ReplicaEntry> removed = new ArrayList<>(raftGroup.removed());
    for (ReplicaName name : command.getReplicasList()) {
      ReplicaEntry left = raftGroup.replica(name.getBroker(), name.getGeneration());
      if (left != null && left.isLeaving() && replicas.size() > 1) {
        replicas.remove(left);
        if (state.isRegistered(left)) { // Otherwise there is no directory left to delete.
          removed.add(left);
        }
      }
    }
    PartitionEntry changed = raftGroup.withReplicas(replicas).withRemoved(removed);
    draft.putRaftGroup(
        id, isAtTarget(changed, command) ? changed.withPreviousBrokers(List.of()) : changed);
  }

  /**
   * Returns whether a report ends the reassignment. It compares the voters too, because a partition
   * that only gains replicas has none leaving. A report without voters comes from an old log, in
   * which every reassignment removed a replica.
   */
  private static boolean isAtTarget(PartitionEntry raftGroup, ReplicasLeft report) {
    List<ReplicaName> target =
        raftGroup.voters().stream().map(ReplicaEntry::member).map(MetadataImages::nameOf).toList();
    return raftGroup.leaving().isEmpty()
        && (report.getVotersCount() == 0 || report.getVotersList().containsAll(target));
  }

  /** Starts an unsafe recovery from a single replica, or clears the warning about one. */
  static void lossAccepted(MetadataState state, Draft draft, LossAccepted command) {
    RaftGroupId id = state.requireRaftGroup(command.getTopicId(), command.getPartition());
    if (command.getClear()) {
      draft.losses.removeIf(loss -> loss.group().equals(id.raftGroupName()));
      return;
    }
    PartitionEntry raftGroup = state.existingRaftGroup(id);
    ReplicaName name = command.getSurvivor();
    ReplicaEntry survivor = raftGroup.replica(name.getBroker(), name.getGeneration());
    if (survivor == null) {
      throw new RejectedException(
          "%s no longer has that replica on broker %d", state.nameOf(id), name.getBroker());
    }
    // Repeating a recovery would cut off the replicas added since the first one.
    if (!id.isMetadata() && raftGroup.lastGeneration() != command.getLastGeneration()) {
      throw new RejectedException(
          "the replicas of %s have changed; check its status again", state.nameOf(id));
    }
    draft.losses.add(new AcceptedLoss(draft.index, id.raftGroupName(), command.getText()));
    // Continue from the survivor's term, even if a lost leader had claimed a higher one.
    PartitionEntry recovered =
        recoverFrom(state, raftGroup, survivor).withChangeTerm(command.getTerm());
    if (id.isMetadata()) {
      // The survivor has already reset the configuration in order to commit this command.
      draft.putRaftGroup(id, recovered);
      draft.index += SKIPPED_BY_RECOVERY;
      draft.skipped += SKIPPED_BY_RECOVERY;
    } else {
      draft.putRaftGroup(id, recovered.withSoleSurvivor(survivor.member()));
    }
  }

  /**
   * Keeps the survivor and replaces every other replica with a new one on the same broker. An old
   * replica that returns is quarantined and cannot vote in the recovered group.
   */
  private static PartitionEntry recoverFrom(
      MetadataState state, PartitionEntry raftGroup, ReplicaEntry survivor) {
    List<ReplicaEntry> replicas = new ArrayList<>();
    replicas.add(survivor.withRole(Role.VOTER));
    boolean demoteOneVoter = survivor.role() == Role.LEARNER;
    int lastGeneration = raftGroup.lastGeneration();
    for (ReplicaEntry other : raftGroup.replicas()) {
      BrokerEntry broker = state.broker(other.broker());
      boolean complete = survivor.isLeaving() && replicas.size() >= raftGroup.voters().size();
      if (complete || broker == null || other.isLeaving() || other.broker() == survivor.broker()) {
        continue;
      }
      Role role = other.role();
      if (demoteOneVoter && role == Role.VOTER) {
        role = Role.LEARNER;
        demoteOneVoter = false;
      }
      replicas.add(
          new ReplicaEntry(broker.id(), broker.incarnation(), ++lastGeneration, false, role));
    }
    replicas.sort(BrokerTransitions.BY_ROLE);
    return raftGroup.withReplicas(replicas, lastGeneration).withPreviousBrokers(List.of());
  }
}
