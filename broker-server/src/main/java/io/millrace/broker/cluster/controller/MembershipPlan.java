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
 * The next step of a group's leader towards the target of its members. Pure.
 *
 * <p>Rules, each for a reason:
 *
 * <ul>
 *   <li>One comes in before one goes, in one change of two stages (Raft section 6), so the number
 *       of voters is never even between two changes and never lower than wanted. Only a group of
 *       one goes through two. When fewer are wanted, all that are too many go in one change.
 *   <li>Who comes in has been filled and runs: the group never waits for an empty log.
 *   <li>The next change begins when all that stay have the last one in their logs. A member that
 *       has it not ignores candidates that it does not know (pre-vote), so two changes behind it
 *       could be the one vote that is missing. A new learner waits for nobody: votes stay as they
 *       are, and without it a broker that joins while another is away would hear of nothing.
 *   <li>Only what is known to leave is taken out. A member that this broker's metadata does not
 *       know can be newer than the metadata.
 *   <li>The leader itself goes last, after leadership was handed to one that stays.
 *   <li>That somebody left is reported when all that stay have the configuration without it: from
 *       then on nobody can need its vote, and its directory may go.
 * </ul>
 */
final class MembershipPlan {

  private MembershipPlan() {}

  /**
   * What the leader knows.
   *
   * @param settled the configuration is committed and no change is under way
   * @param running replicas that answered and take part in Raft
   * @param current those of them whose log has the configuration; the leader is among both
   */
  record Situation(
      RaftMember self,
      boolean settled,
      Set<RaftMember> voters,
      Set<RaftMember> learners,
      PartitionEntry target,
      Set<RaftMember> running,
      Set<RaftMember> current) {}

  /** What to do. */
  sealed interface Step {}

  /** The group is as it shall be. */
  record Done() implements Step {}

  record Wait(String reason) implements Step {}

  record Change(List<RaftMember> voters, List<RaftMember> learners) implements Step {}

  /**
   * @param brokers any of them may lead, the first one that can is best
   */
  record MoveLeader(List<Integer> brokers) implements Step {}

  record Report(List<ReplicaEntry> left) implements Step {}

  /** True if the group is not what it shall be, or nobody has said yet that it is. */
  static boolean isNeeded(Set<RaftMember> voters, Set<RaftMember> learners, PartitionEntry target) {
    return target.isChanging()
        || !voters.equals(names(target, Role.VOTER))
        || !learners.equals(names(target, Role.LEARNER));
  }

  private static Set<RaftMember> names(PartitionEntry target, Role place) {
    Set<RaftMember> names = new TreeSet<>();
    for (ReplicaEntry replica : target.replicas()) {
      boolean never = replica.incarnation().equals(ReplicaEntry.NO_DIRECTORY);
      // A founder that never came and shall not vote any more is not waited for.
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
        return new Wait("for the metadata: " + voter + " is newer than what is known here");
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
      return new Wait("for " + behind + " to have the present members in its log");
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
      // One that shall vote is no learner any more first: the two lists must not overlap.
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
    // Those that are away first: while they are members, each change has to do without them.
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
      return new Wait("for " + missing + " to be filled");
    }
    return waitForLearners(now);
  }

  private static Step waitForLearners(Situation now) {
    Set<RaftMember> missing = names(now.target(), Role.LEARNER);
    missing.removeAll(now.learners());
    return missing.isEmpty()
        ? new Wait("for the metadata to show the present members")
        : new Wait("for " + missing + " to be filled");
  }

  /** The preferred leader first. */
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
