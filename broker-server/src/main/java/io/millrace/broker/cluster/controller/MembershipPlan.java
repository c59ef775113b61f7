package io.millrace.broker.cluster.controller;

import io.millrace.broker.cluster.metadata.PartitionEntry;
import io.millrace.broker.cluster.metadata.RaftMember;
import io.millrace.broker.cluster.metadata.ReplicaEntry;
import io.millrace.broker.cluster.metadata.ReplicaEntry.Role;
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
  record Situation(
      RaftMember self,
      boolean settled,
      Set<RaftMember> voters,
      Set<RaftMember> learners,
      PartitionEntry target,
      Set<RaftMember> running,
      Set<RaftMember> current) {}

  sealed interface Step {}

  /** The configuration matches the target. */
  record Done() implements Step {}

  record Wait(String reason) implements Step {}

  record Change(List<RaftMember> voters, List<RaftMember> learners) implements Step {}

  /** Transfer leadership to one of these brokers, listed in order of preference. */
  record MoveLeader(List<Integer> brokers) implements Step {}

  record Report(List<ReplicaEntry> left) implements Step {}

  /** Returns whether the configuration differs from the target or a removal is still unreported. */
  static boolean isNeeded(Set<RaftMember> voters, Set<RaftMember> learners, PartitionEntry target) {
    return target.isChanging()
        || !voters.equals(names(target, Role.VOTER))
        || !learners.equals(names(target, Role.LEARNER));
  }

  private static Set<RaftMember> names(PartitionEntry target, Role place) {
    Set<RaftMember> names = new TreeSet<>();
    for (ReplicaEntry replica : target.replicas()) {
      boolean never = replica.incarnation().equals(ReplicaEntry.NO_DIRECTORY);
      // Skip a demoted initial voter that never registered.
      if (replica.role() == place && !(never && place == Role.LEARNER)) {
        names.add(RaftMember.of(replica));
      }
    }
    return names;
  }

  static Step next(Situation now) {
    PartitionEntry target = now.target();
    if (!isNeeded(now.voters(), now.learners(), target)) {
      return new Done();
    }
    if (!now.settled()) {
      return new Wait("for the configuration to be committed");
    }
    for (RaftMember voter : now.voters()) {
      if (isUnknown(target, voter)) {
        return new Wait("for the metadata to include " + voter);
      }
    }
    Optional<Step> newLearner = newLearner(now);
    if (newLearner.isPresent()) {
      return newLearner.get();
    }
    Set<RaftMember> wanted = names(target, Role.VOTER);
    List<RaftMember> behind = new ArrayList<>();
    for (RaftMember voter : now.voters()) {
      if (wanted.contains(voter) && !now.current().contains(voter)) {
        behind.add(voter);
      }
    }
    if (!behind.isEmpty()) {
      return new Wait("for " + behind + " to receive the current configuration");
    }
    List<ReplicaEntry> left =
        target.leaving().stream()
            .filter(r -> !now.voters().contains(RaftMember.of(r)))
            .filter(r -> !now.learners().contains(RaftMember.of(r)))
            .toList();
    if (!left.isEmpty()) {
      return new Report(left);
    }
    return learnerStep(now, wanted).orElseGet(() -> voterStep(now, wanted));
  }

  private static boolean isUnknown(PartitionEntry target, RaftMember member) {
    return target.replica(member.broker(), member.idx()) == null
        && !target.isRetired(member.broker(), member.idx());
  }

  private static Optional<Step> learnerStep(Situation now, Set<RaftMember> wanted) {
    Set<RaftMember> wantedLearners = names(now.target(), Role.LEARNER);
    for (RaftMember learner : now.learners()) {
      if (isUnknown(now.target(), learner)) {
        continue;
      }
      // JRaft's voters and learners must not overlap, so a promotion removes the learner first.
      boolean promoted = wanted.contains(learner) && now.running().contains(learner);
      if (promoted || !wanted.contains(learner) && !wantedLearners.contains(learner)) {
        return Optional.of(change(now.voters(), without(now.learners(), learner)));
      }
    }
    return Optional.empty();
  }

  private static Optional<Step> newLearner(Situation now) {
    for (RaftMember learner : names(now.target(), Role.LEARNER)) {
      if (!now.learners().contains(learner)
          && !now.voters().contains(learner)
          && now.running().contains(learner)) {
        return Optional.of(change(now.voters(), with(now.learners(), learner)));
      }
    }
    return Optional.empty();
  }

  private static Step voterStep(Situation now, Set<RaftMember> wanted) {
    Set<RaftMember> voters = now.voters();
    List<RaftMember> missing = new ArrayList<>();
    List<RaftMember> ready = new ArrayList<>();
    for (ReplicaEntry replica : now.target().voters()) {
      RaftMember name = RaftMember.of(replica);
      if (!voters.contains(name)) {
        (now.running().contains(name) ? ready : missing).add(name);
      }
    }
    List<RaftMember> out = new ArrayList<>(voters);
    out.removeAll(wanted);
    boolean selfOut = out.remove(now.self());
    // Remove unavailable voters first, since they cannot contribute to a quorum.
    out.sort(Comparator.comparing((RaftMember m) -> now.running().contains(m)));
    List<RaftMember> stay = new ArrayList<>(voters);
    stay.retainAll(wanted);

    if (!ready.isEmpty() && !out.isEmpty()) {
      RaftMember in = ready.get(0);
      RaftMember goes =
          out.stream().filter(m -> m.broker() == in.broker()).findFirst().orElse(out.get(0));
      return change(with(without(voters, goes), in), now.learners());
    }
    if (!ready.isEmpty() && (voters.size() < wanted.size() || stay.isEmpty())) {
      return change(with(voters, ready.get(0)), now.learners());
    }
    int surplus = voters.size() - wanted.size();
    if (surplus > 0 && out.size() >= surplus) {
      Set<RaftMember> fewer = new TreeSet<>(voters);
      fewer.removeAll(out.subList(0, surplus));
      return change(fewer, now.learners());
    }
    if (selfOut && !stay.isEmpty() && (!ready.isEmpty() || surplus > 0)) {
      List<Integer> successors = successors(now, stay);
      return successors.isEmpty()
          ? new Wait("for one of " + stay + " to take over")
          : new MoveLeader(successors);
    }
    if (!missing.isEmpty()) {
      return new Wait("for " + missing + " to resync");
    }
    return waitForLearners(now);
  }

  private static Step waitForLearners(Situation now) {
    Set<RaftMember> missing = names(now.target(), Role.LEARNER);
    missing.removeAll(now.learners());
    return missing.isEmpty()
        ? new Wait("for the metadata to show the current members")
        : new Wait("for " + missing + " to resync");
  }

  /** Returns the brokers that could take over, preferred leader first. */
  private static List<Integer> successors(Situation now, List<RaftMember> stay) {
    return now.target().voters().stream()
        .map(RaftMember::of)
        .filter(name -> stay.contains(name) && !name.equals(now.self()))
        .filter(name -> now.running().contains(name) && now.current().contains(name))
        .map(RaftMember::broker)
        .toList();
  }

  private static Change change(Set<RaftMember> voters, Set<RaftMember> learners) {
    return new Change(List.copyOf(voters), List.copyOf(learners));
  }

  private static Set<RaftMember> with(Set<RaftMember> set, RaftMember one) {
    Set<RaftMember> copy = new TreeSet<>(set);
    copy.add(one);
    return copy;
  }

  private static Set<RaftMember> without(Set<RaftMember> set, RaftMember one) {
    Set<RaftMember> copy = new TreeSet<>(set);
    copy.remove(one);
    return copy;
  }
}
