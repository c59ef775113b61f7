package io.millrace.broker.admin;

import static java.util.Objects.requireNonNull;

import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.raft.RaftMember;
import io.millrace.protocol.message.EntryRange;
import io.millrace.protocol.message.ReplicaStateResponse;
import io.millrace.protocol.message.SurvivingReplica;
import io.millrace.protocol.message.TermStart;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;

/**
 * Decides whether a Raft group needs unsafe recovery and which replica it should continue from. Has
 * no side effects.
 *
 * @param name the group's name in messages
 * @param assignment the replicas that the metadata lists
 * @param states the state of each reachable replica, ordered by broker id
 */
record SurvivingReplicas(
    String name, PartitionEntry assignment, Map<Integer, ReplicaStateResponse> states) {

  /** Orders logs as elections do (Raft section 5.4.1), preferring an intact log on a tie. */
  private static final Comparator<ReplicaStateResponse> BY_RECENCY =
      Comparator.comparing(
              UsableEnd::of,
              Comparator.comparingLong(UsableEnd::term).thenComparingLong(UsableEnd::index))
          .thenComparing(ReplicaStateResponse::getIntact);

  /** The last entry before any corruption, and the offset that follows it. */
  private record UsableEnd(long term, long index, long offset) {

    static UsableEnd of(ReplicaStateResponse state) {
      if (state.getCorruptCount() == 0) {
        return new UsableEnd(state.getLastTerm(), state.getLastIndex(), state.getLogEndOffset());
      }
      EntryRange corrupt = state.getCorrupt(0);
      long last = corrupt.getFirstIndex() - 1;
      long term = 0;
      for (TermStart start : state.getTermsList()) {
        term = start.getFirstIndex() <= last ? start.getTerm() : term;
      }
      return new UsableEnd(term, last, corrupt.getFirstOffset());
    }
  }

  static RaftMember memberOf(ReplicaStateResponse state) {
    return RaftMember.parse(state.getReplica());
  }

  private Optional<ReplicaStateResponse> stateOf(ReplicaEntry replica) {
    return Optional.ofNullable(states.get(replica.broker()))
        .filter(state -> memberOf(state).equals(replica.member()));
  }

  SurvivingReplica describe(ReplicaEntry replica) {
    SurvivingReplica.Builder held =
        SurvivingReplica.newBuilder()
            .setBroker(replica.broker())
            .setReplica(replica.member().toString());
    stateOf(replica)
        .ifPresent(
            state ->
                held.setReachable(true)
                    .setIntact(state.getIntact())
                    .setTerm(state.getTerm())
                    .setLastIndex(state.getLastIndex())
                    .setLastTerm(state.getLastTerm())
                    .setLogStartOffset(state.getFirstOffset())
                    .setLogEndOffset(state.getLogEndOffset()));
    return held.build();
  }

  /** Throws if the group has a leader or can elect one. */
  void requireQuorumLost() {
    states.forEach(
        (broker, state) -> {
          if (state.getLeads()) {
            throw ReplicaAdmin.rejected(
                "%s is led by broker %d and needs no recovery", name, broker);
          }
        });
    long voting =
        assignment.replicas().stream()
            .filter(replica -> replica.role() != ReplicaEntry.Role.LEARNER)
            .flatMap(replica -> stateOf(replica).stream())
            .filter(ReplicaStateResponse::getVotes)
            .count();
    int voters = assignment.voters().size();
    // During a reassignment, a running replica may not be a member yet.
    if (assignment.soleSurvivor() == null && !assignment.isReassigning() && voting > voters / 2) {
      throw ReplicaAdmin.rejected(
          "%d of %d replicas of %s are voting and can elect a leader; see `cluster status`",
          voting, voters, name);
    }
  }

  /** Returns the member with the most up-to-date log. Voters win ties against learners. */
  ReplicaStateResponse chooseSurvivor() {
    Comparator<ReplicaStateResponse> preference =
        BY_RECENCY.thenComparing(
            state -> requireNonNull(entryOf(state)).role() != ReplicaEntry.Role.LEARNER);
    return states.values().stream()
        .filter(state -> !state.getJoins() && entryOf(state) != null)
        .max(preference)
        .orElseThrow(
            () ->
                ReplicaAdmin.rejected(
                    "no reachable broker has a log of %s; start its brokers. If their disks are lost, only `topic delete` helps, which deletes all partitions of the topic",
                    name));
  }

  private @Nullable ReplicaEntry entryOf(ReplicaStateResponse state) {
    RaftMember member = memberOf(state);
    return assignment.replica(member.broker(), member.generation());
  }

  /** Throws unless the operator has declared all unreachable brokers lost, and no reachable one. */
  void requireDeclaredLost(List<Integer> lost) {
    Set<Integer> undeclared = unreachable();
    undeclared.removeAll(lost);
    if (!undeclared.isEmpty()) {
      throw ReplicaAdmin.rejected(
          "broker %s is unreachable and may have newer records; start it or list it in --lost",
          undeclared);
    }
    for (int broker : lost) {
      if (states.containsKey(broker)) {
        throw ReplicaAdmin.rejected("broker %d is reachable; remove it from --lost", broker);
      }
    }
  }

  /** Returns the data loss notice that {@code cluster status} shows after the recovery. */
  String lossNotice(ReplicaStateResponse survivor, boolean hasOffsets) {
    UsableEnd end = UsableEnd.of(survivor);
    StringBuilder text = new StringBuilder("continuing from the log of broker ");
    text.append(memberOf(survivor).broker());
    text.append(", which ends at entry " + end.index() + " of term " + end.term());
    if (hasOffsets) {
      text.append(", offset " + end.offset());
    }
    if (survivor.getCorruptCount() > 0) {
      text.append("; the next entry cannot be read, so the rest of the log is quarantined");
    } else if (!survivor.getIntact()) {
      text.append("; this log had already lost entries");
    }
    if (!unreachable().isEmpty()) {
      text.append("; no response from broker " + unreachable());
    }
    return text + ". Any later acknowledged records are lost";
  }

  private Set<Integer> unreachable() {
    return assignment.replicas().stream()
        .filter(replica -> !replica.incarnation().equals(ReplicaEntry.NO_DIRECTORY))
        .map(ReplicaEntry::broker)
        .filter(broker -> !states.containsKey(broker))
        .collect(Collectors.toCollection(TreeSet::new));
  }
}
