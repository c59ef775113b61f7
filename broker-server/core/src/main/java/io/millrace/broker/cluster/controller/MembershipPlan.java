package io.millrace.broker.cluster.controller;

import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry.Role;
import io.millrace.broker.raft.RaftMember;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/**
 * A pure function that chooses a Raft leader's next step towards the target membership.
 *
 * <ul>
 *   <li>One voter is swapped for another in a single joint-consensus change (Raft section 6), which
 *       keeps the number of voters constant. A group of one grows to two instead. Surplus voters
 *       are removed together.
 *   <li>A group of one whose replication factor was raised gains two voters in one change. As a
 *       group of two it would stop when either broker fails, which is worse than before. So does
 *       the metadata group; see {@link #nextForMetadata}.
 *   <li>A replica is added only after it has been resynced and is running.
 *   <li>A change starts only when all remaining voters have the previous configuration. A voter
 *       rejects pre-votes from unknown candidates, so one that is two changes behind could block an
 *       election. Adding a learner does not affect elections and does not wait.
 *   <li>Only members known to be leaving are removed. An unknown member may be newer than the local
 *       metadata.
 *   <li>The leader is removed last, after transferring leadership.
 *   <li>A removal is reported when all remaining voters have the new configuration. Only then may
 *       the replica's directory be deleted.
 * </ul>
 */
final class MembershipPlan {

  private MembershipPlan() {}

  /**
   * The leader's view of its Raft group.
   *
   * @param settled whether the configuration is committed and no change is in flight
   * @param running replicas whose Raft node is running, including the leader
   * @param current running replicas whose log contains the latest configuration
   */
  record LeaderView(
      RaftMember self,
      boolean settled,
      Set<RaftMember> voters,
      Set<RaftMember> learners,
      PartitionEntry target,
      Set<RaftMember> running,
      Set<RaftMember> current) {

    LeaderView withTarget(PartitionEntry other) {
      return new LeaderView(self, settled, voters, learners, other, running, current);
    }
  }

  sealed interface Step {}

  /** The configuration matches the target. */
  record Done() implements Step {}

  record Wait(String reason) implements Step {}

  record Change(List<RaftMember> voters, List<RaftMember> learners) implements Step {}

  /** Transfer leadership to one of these brokers, listed in order of preference. */
  record MoveLeader(List<Integer> brokers) implements Step {}

  /**
   * Report the configuration, because it lacks these leaving replicas or has reached the target.
   */
  record Report(List<ReplicaEntry> left) implements Step {}

  /** Returns whether the configuration differs from the target or a change is still unreported. */
  static boolean isNeeded(Set<RaftMember> voters, Set<RaftMember> learners, PartitionEntry target) {
    return target.isChanging()
        || !voters.equals(names(target, Role.VOTER))
        || !learners.equals(names(target, Role.LEARNER));
  }

  private static Set<RaftMember> names(PartitionEntry target, Role role) {
    Set<RaftMember> names = new TreeSet<>();
    for (ReplicaEntry replica : target.replicas()) {
      boolean unregistered = replica.incarnation().equals(ReplicaEntry.NO_DIRECTORY);
      // Skip a demoted initial voter that never registered.
      if (replica.role() == role && !(unregistered && role == Role.LEARNER)) {
        names.add(replica.member());
      }
    }
    return names;
  }

  /**
   * Like {@link #next}, but the leader votes alone until three voters are running. The others are
   * learners meanwhile, because their brokers need the metadata. A group that already has two
   * voters goes back to one. Otherwise a second broker would make the cluster less available:
   *
   * <pre>
   * voters {1}       brokers 2 and 3 have registered, and broker 3 fails
   * voters {1, 2}    a majority is now both brokers
   * broker 2 fails   no metadata leader, and so no consumer groups or new producers
   * </pre>
   */
  static Step nextForMetadata(LeaderView view) {
    Set<RaftMember> targetVoters = names(view.target(), Role.VOTER);
    Set<RaftMember> available = with(targetVoters, view.self());
    available.retainAll(view.running());
    if (view.voters().size() >= 3 || targetVoters.size() < 3 || available.size() >= 3) {
      return next(view);
    }
    Step step = next(view.withTarget(view.target().withOnlyVoter(view.self())));
    return step instanceof Done || step instanceof Wait
        ? new Wait("for three voters to be running, not only " + available)
        : step;
  }

  static Step next(LeaderView view) {
    PartitionEntry target = view.target();
    if (!isNeeded(view.voters(), view.learners(), target)) {
      return new Done();
    }
    if (!view.settled()) {
      return new Wait("for the configuration to be committed");
    }
    for (RaftMember voter : view.voters()) {
      if (isUnknown(target, voter)) {
        return new Wait("for the metadata to include " + voter);
      }
    }
    Optional<Step> newLearner = newLearner(view);
    if (newLearner.isPresent()) {
      return newLearner.get();
    }
    Set<RaftMember> targetVoters = names(target, Role.VOTER);
    List<RaftMember> lagging = new ArrayList<>();
    for (RaftMember voter : view.voters()) {
      if (targetVoters.contains(voter) && !view.current().contains(voter)) {
        lagging.add(voter);
      }
    }
    if (!lagging.isEmpty()) {
      return new Wait("for " + lagging + " to receive the current configuration");
    }
    List<ReplicaEntry> left =
        target.leaving().stream()
            .filter(r -> !view.voters().contains(r.member()))
            .filter(r -> !view.learners().contains(r.member()))
            .toList();
    if (!left.isEmpty() || (target.isReassigning() && view.voters().equals(targetVoters))) {
      return new Report(left);
    }
    return learnerStep(view, targetVoters).orElseGet(() -> voterStep(view, targetVoters));
  }

  private static boolean isUnknown(PartitionEntry target, RaftMember member) {
    return target.replica(member.broker(), member.generation()) == null
        && !target.isRetired(member.broker(), member.generation());
  }

  private static Optional<Step> learnerStep(LeaderView view, Set<RaftMember> targetVoters) {
    Set<RaftMember> targetLearners = names(view.target(), Role.LEARNER);
    for (RaftMember learner : view.learners()) {
      if (isUnknown(view.target(), learner)) {
        continue;
      }
      // JRaft's voters and learners must not overlap, so a promotion removes the learner first.
      boolean promoted = targetVoters.contains(learner) && view.running().contains(learner);
      if (promoted || !targetVoters.contains(learner) && !targetLearners.contains(learner)) {
        return Optional.of(change(view.voters(), without(view.learners(), learner)));
      }
    }
    return Optional.empty();
  }

  private static Optional<Step> newLearner(LeaderView view) {
    for (RaftMember learner : names(view.target(), Role.LEARNER)) {
      if (!view.learners().contains(learner)
          && !view.voters().contains(learner)
          && view.running().contains(learner)) {
        return Optional.of(change(view.voters(), with(view.learners(), learner)));
      }
    }
    return Optional.empty();
  }

  private static Step voterStep(LeaderView view, Set<RaftMember> targetVoters) {
    Set<RaftMember> voters = view.voters();
    List<RaftMember> missing = new ArrayList<>();
    List<RaftMember> ready = new ArrayList<>();
    for (ReplicaEntry replica : view.target().voters()) {
      RaftMember name = replica.member();
      if (!voters.contains(name)) {
        (view.running().contains(name) ? ready : missing).add(name);
      }
    }
    List<RaftMember> toRemove = new ArrayList<>(voters);
    toRemove.removeAll(targetVoters);
    boolean selfLeaving = toRemove.remove(view.self());
    // Remove unavailable voters first, since they cannot contribute to a quorum.
    toRemove.sort(Comparator.comparing((RaftMember m) -> view.running().contains(m)));
    List<RaftMember> remaining = new ArrayList<>(voters);
    remaining.retainAll(targetVoters);

    if (voters.size() == 1 && ready.size() >= 2) {
      return change(with(with(voters, ready.get(0)), ready.get(1)), view.learners());
    }
    if (voters.size() == 1 && targetVoters.size() > 1 && view.target().isReassigning()) {
      return new Wait("for " + missing + " to resync");
    }
    if (!ready.isEmpty() && !toRemove.isEmpty()) {
      RaftMember added = ready.get(0);
      RaftMember removed =
          toRemove.stream()
              .filter(m -> m.broker() == added.broker())
              .findFirst()
              .orElse(toRemove.get(0));
      return change(with(without(voters, removed), added), view.learners());
    }
    if (!ready.isEmpty() && (voters.size() < targetVoters.size() || remaining.isEmpty())) {
      return change(with(voters, ready.get(0)), view.learners());
    }
    int surplus = voters.size() - targetVoters.size();
    if (surplus > 0 && toRemove.size() >= surplus) {
      Set<RaftMember> fewer = new TreeSet<>(voters);
      fewer.removeAll(toRemove.subList(0, surplus));
      return change(fewer, view.learners());
    }
    if (selfLeaving && !remaining.isEmpty() && (!ready.isEmpty() || surplus > 0)) {
      List<Integer> successors = successors(view, remaining);
      return successors.isEmpty()
          ? new Wait("for one of " + remaining + " to take over")
          : new MoveLeader(successors);
    }
    if (!missing.isEmpty()) {
      return new Wait("for " + missing + " to resync");
    }
    return waitForLearners(view);
  }

  private static Step waitForLearners(LeaderView view) {
    Set<RaftMember> missing = names(view.target(), Role.LEARNER);
    missing.removeAll(view.learners());
    return missing.isEmpty()
        ? new Wait("for the metadata to show the current members")
        : new Wait("for " + missing + " to resync");
  }

  /** Returns the brokers that could take over, preferred leader first. */
  private static List<Integer> successors(LeaderView view, List<RaftMember> remaining) {
    return view.target().voters().stream()
        .map(ReplicaEntry::member)
        .filter(name -> remaining.contains(name) && !name.equals(view.self()))
        .filter(name -> view.running().contains(name) && view.current().contains(name))
        .map(RaftMember::broker)
        .toList();
  }

  private static Change change(Set<RaftMember> voters, Set<RaftMember> learners) {
    return new Change(List.copyOf(voters), List.copyOf(learners));
  }

  private static Set<RaftMember> with(Set<RaftMember> set, RaftMember member) {
    Set<RaftMember> copy = new TreeSet<>(set);
    copy.add(member);
    return copy;
  }

  private static Set<RaftMember> without(Set<RaftMember> set, RaftMember member) {
    Set<RaftMember> copy = new TreeSet<>(set);
    copy.remove(member);
    return copy;
  }
}
