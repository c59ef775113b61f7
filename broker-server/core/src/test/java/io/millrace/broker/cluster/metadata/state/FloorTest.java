package io.millrace.broker.cluster.metadata.state;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.message.LogReport;
import io.millrace.broker.cluster.message.LogReport.Condition;
import io.millrace.broker.cluster.message.LowerFloor;
import io.millrace.broker.raft.RaftMember;
import io.millrace.broker.raft.storage.Damage;
import io.millrace.broker.raft.storage.LogEnd;
import java.util.ArrayList;
import java.util.List;
import java.util.UUID;
import java.util.function.Consumer;
import org.junit.jupiter.api.Test;

/** Tries both functions of the floor on every group of up to five replicas with three terms. */
class FloorTest {

  /** Logs as the terms of their entries, from the least to the most up to date. */
  private static final List<List<Integer>> LOGS =
      List.of(List.of(1), List.of(1, 1, 1), List.of(1, 2), List.of(1, 2, 3));

  /** A replica, which has either answered with a log or not at all. */
  private record Replica(int log, Condition condition, boolean hasDirectory) {
    static final Replica SILENT = new Replica(-1, null, true);
    static final Replica REPLACED = new Replica(-1, null, false);
  }

  private static LogEnd end(int log) {
    List<Integer> terms = LOGS.get(log);
    return new LogEnd(terms.get(terms.size() - 1), terms.size());
  }

  @Test
  void replicaVotesOnlyWithALogThatIsAsUpToDateAsAnyThatItMayHaveAcknowledged() {
    for (int now = 0; now < LOGS.size(); now++) {
      for (int before = 0; before < LOGS.size(); before++) {
        assertThat(Damage.mayVote(end(now), true, end(before))).isEqualTo(now >= before);
        assertThat(Damage.mayVote(end(now), false, end(before))).isFalse();
      }
      for (int term = 1; term <= 3; term++) {
        assertThat(Damage.mayVote(end(now), true, LogEnd.ofTerm(term)))
            .isEqualTo(end(now).term() > term);
      }
    }
  }

  @Test
  void floorIsLoweredOnlyToTheBestOfAllLogs() {
    List<Replica> kinds = new ArrayList<>(List.of(Replica.SILENT, Replica.REPLACED));
    List<Replica> requesters = new ArrayList<>();
    for (int log = 0; log < LOGS.size(); log++) {
      for (int condition = 0; condition <= Condition.UNREADABLE_VALUE; condition++) {
        kinds.add(new Replica(log, Condition.forNumber(condition), true));
      }
      requesters.add(new Replica(log, Condition.LOST_UNSYNCED, true));
      requesters.add(new Replica(log, Condition.LOST_PROMISED, true));
    }
    List<String> wrong = new ArrayList<>();
    for (Replica requester : requesters) {
      extend(
          new ArrayList<>(List.of(requester)),
          kinds,
          group -> {
            for (int variant = 0; variant < 4; variant++) {
              if (wrong.isEmpty() && !isRight(group, variant % 2 == 1, variant >= 2)) {
                wrong.add(group + ", variant " + variant);
              }
            }
          });
    }
    assertThat(wrong).isEmpty();
  }

  /** Visits each group that begins with these replicas, in one order of the others. */
  private static void extend(
      List<Replica> group, List<Replica> kinds, Consumer<List<Replica>> visit) {
    visit.accept(group);
    for (int i = 0; i < kinds.size() && group.size() < 5; i++) {
      group.add(kinds.get(i));
      extend(group, kinds.subList(i, kinds.size()), visit);
      group.remove(group.size() - 1);
    }
  }

  /** While the group is moving, its second replica is leaving, but may still have the last copy. */
  private static boolean isRight(List<Replica> group, boolean moving, boolean permitted) {
    List<ReplicaEntry> entries = new ArrayList<>();
    LowerFloor.Builder request = LowerFloor.newBuilder();
    boolean mustWait = false;
    int best = 0;
    int voting = 0;
    for (int broker = 0; broker < group.size(); broker++) {
      Replica replica = group.get(broker);
      var role = moving && broker == 1 ? ReplicaEntry.Role.LEAVING : ReplicaEntry.Role.VOTER;
      entries.add(new ReplicaEntry(broker, new UUID(1, broker), 0, true, role));
      if (broker == 0) {
        request.setOwn(report(broker, replica));
      } else if (replica.condition != null) {
        request.addPeers(report(broker, replica));
      }
      boolean lostPromise = !replica.hasDirectory || replica.condition == Condition.LOST_PROMISED;
      mustWait |= replica.equals(Replica.SILENT) || replica.condition == Condition.UNREADABLE;
      mustWait |= lostPromise && !permitted;
      best = Math.max(best, replica.log);
      voting += replica.condition == Condition.VOTING ? 1 : 0;
    }
    if (permitted) {
      request.setLossPermittedFrom(0);
    }
    FloorDecision decision =
        FloorDecision.decide(
            new PartitionEntry(entries),
            entry -> group.get(entry.broker()).hasDirectory,
            request.build());
    if (!(decision instanceof FloorDecision.Lower lower)) {
      return mustWait;
    }
    LogEnd floor = FloorDecision.endOf(lower.best());
    return !mustWait
        && Damage.mayVote(end(best), true, floor)
        && (best == 0 || !Damage.mayVote(end(best - 1), true, floor))
        && lower.mayLose() == (moving || 2 * voting <= group.size());
  }

  private static LogReport report(int broker, Replica replica) {
    LogEnd end = end(replica.log);
    return LogReport.newBuilder()
        .setReplica(MetadataImages.nameOf(new RaftMember(broker, 0)))
        .setCondition(replica.condition)
        .setLastTerm(end.term())
        .setLastIndex(end.index())
        .setNextOffset(end.index())
        .build();
  }

  @Test
  void recordsBelowThePermittedOffsetAreNotGivenUp() {
    var assignment = new PartitionEntry(List.of(new ReplicaEntry(0, new UUID(1, 0), 0, true)));
    var request =
        LowerFloor.newBuilder().setOwn(report(0, new Replica(1, Condition.LOST_PROMISED, true)));

    assertThat(
            FloorDecision.decide(assignment, any -> true, request.setLossPermittedFrom(3).build()))
        .isInstanceOf(FloorDecision.Lower.class);
    assertThat(
            FloorDecision.decide(assignment, any -> true, request.setLossPermittedFrom(4).build()))
        .asString()
        .contains("only records before offset 3 can be kept");
  }

  @Test
  void successorOnTheSameBrokerDoesNotAnswerForItsPredecessor() {
    var own = new ReplicaEntry(0, new UUID(1, 0), 0, true);
    var replaced = new ReplicaEntry(1, new UUID(1, 1), 0, true, ReplicaEntry.Role.LEAVING);
    var successor = new ReplicaEntry(1, new UUID(2, 1), 1, true);
    var request =
        LowerFloor.newBuilder()
            .setOwn(report(0, new Replica(1, Condition.LOST_UNSYNCED, true)))
            .addPeers(
                report(1, new Replica(0, Condition.JOINING, true)).toBuilder()
                    .setReplica(MetadataImages.nameOf(successor.member())))
            .build();
    var assignment = new PartitionEntry(List.of(own, successor, replaced));

    assertThat(FloorDecision.decide(assignment, entry -> !entry.equals(replaced), request))
        .asString()
        .contains("the replica on broker 1 has lost entries");
  }
}
