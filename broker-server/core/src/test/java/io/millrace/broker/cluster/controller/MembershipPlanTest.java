package io.millrace.broker.cluster.controller;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.FakeCluster;
import io.millrace.broker.cluster.controller.MembershipPlan.Change;
import io.millrace.broker.cluster.controller.MembershipPlan.Done;
import io.millrace.broker.cluster.controller.MembershipPlan.LeaderView;
import io.millrace.broker.cluster.controller.MembershipPlan.MoveLeader;
import io.millrace.broker.cluster.controller.MembershipPlan.Report;
import io.millrace.broker.cluster.controller.MembershipPlan.Step;
import io.millrace.broker.cluster.controller.MembershipPlan.Wait;
import io.millrace.broker.cluster.metadata.state.PartitionEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry;
import io.millrace.broker.cluster.metadata.state.ReplicaEntry.Role;
import io.millrace.broker.raft.RaftMember;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;

class MembershipPlanTest {

  private static RaftMember m(int broker, int generation) {
    return new RaftMember(broker, generation);
  }

  private static ReplicaEntry r(int broker, int generation, Role place) {
    return new ReplicaEntry(broker, FakeCluster.incarnation(broker), generation, true, place);
  }

  private static ReplicaEntry voter(int broker, int generation) {
    return r(broker, generation, Role.VOTER);
  }

  private static ReplicaEntry leaving(int broker, int generation) {
    return r(broker, generation, Role.LEAVING);
  }

  private static ReplicaEntry learner(int broker, int generation) {
    return r(broker, generation, Role.LEARNER);
  }

  private static PartitionEntry target(int lastGeneration, ReplicaEntry... replicas) {
    return new PartitionEntry(
        List.of(replicas), List.of(1, 2, 3), lastGeneration, 1, List.of(), List.of(), null);
  }

  private static Set<RaftMember> set(RaftMember... names) {
    return new TreeSet<>(Arrays.asList(names));
  }

  /** All listed replicas are running, and all voters have the configuration. */
  private static Step next(
      RaftMember self, Set<RaftMember> voters, PartitionEntry target, RaftMember... running) {
    Set<RaftMember> all = new TreeSet<>(voters);
    all.addAll(Arrays.asList(running));
    return MembershipPlan.next(new LeaderView(self, true, voters, set(), target, all, all));
  }

  private static final RaftMember B1 = m(1, 0);
  private static final RaftMember B2 = m(2, 0);
  private static final RaftMember B3 = m(3, 0);
  private static final Set<RaftMember> INITIAL_VOTERS = set(B1, B2, B3);

  private static void assertVoters(Step step, RaftMember... voters) {
    assertThat(step).isInstanceOf(Change.class);
    assertThat(((Change) step).voters()).containsExactlyInAnyOrder(voters);
  }

  @Test
  void aGroupOfOneBecomesAGroupOfThreeWithoutEverHavingTwoVoters() {
    var target =
        new PartitionEntry(
            List.of(voter(1, 0), voter(2, 1), voter(3, 2)),
            List.of(1),
            2,
            1,
            List.of(1),
            List.of(),
            null);

    assertThat(next(B1, set(B1), target, m(2, 1))).isInstanceOf(MembershipPlan.Wait.class);
    assertVoters(next(B1, set(B1), target, m(2, 1), m(3, 2)), B1, m(2, 1), m(3, 2));
    assertThat(next(B1, set(B1, m(2, 1), m(3, 2)), target))
        .isEqualTo(new MembershipPlan.Report(List.of()));
  }

  /** Follows the plan of a metadata group that should have three voters, and lists its changes. */
  private static List<Change> metadataChanges(
      Set<RaftMember> voters, Set<RaftMember> learners, Set<RaftMember> running) {
    PartitionEntry target = target(0, voter(1, 0), voter(2, 0), voter(3, 0));
    List<Change> changes = new ArrayList<>();
    while (MembershipPlan.nextForMetadata(
            new LeaderView(B1, true, voters, learners, target, running, running))
        instanceof Change change) {
      assertThat(changes).doesNotContain(change);
      changes.add(change);
      voters = new TreeSet<>(change.voters());
      learners = new TreeSet<>(change.learners());
    }
    return changes;
  }

  @Test
  void theMetadataGroupGainsTwoVotersAtOnce() {
    assertThat(metadataChanges(set(B1), set(B2, B3), set(B1, B2, B3)))
        .extracting(change -> change.voters().size())
        .containsExactly(1, 1, 3);
  }

  @Test
  void theSecondBrokerIsAMetadataLearnerWhileTheThirdIsDown() {
    assertThat(metadataChanges(set(B1), set(B2, B3), set(B1, B2))).isEmpty();
    assertThat(metadataChanges(set(B1), set(), set(B1, B2)))
        .as("broker 3 failed between the two steps of the promotion")
        .containsExactly(new Change(List.of(B1), List.of(B2)));
  }

  @Test
  void twoMetadataVotersBecomeOneOrThree() {
    assertThat(metadataChanges(set(B1, B2), set(), set(B1, B2)))
        .endsWith(new Change(List.of(B1), List.of(B2)));
    assertThat(metadataChanges(set(B1, B2), set(), set(B1, B2, B3)))
        .containsExactly(new Change(List.of(B1, B2, B3), List.of()));
  }

  @Test
  void threeMetadataVotersStayWhileOneIsDown() {
    assertThat(metadataChanges(INITIAL_VOTERS, set(), set(B1, B2))).isEmpty();
  }

  @Test
  void aGroupAtItsTargetIsLeftAlone() {
    assertThat(next(B1, INITIAL_VOTERS, target(0, voter(1, 0), voter(2, 0), voter(3, 0))))
        .isInstanceOf(Done.class);
  }

  @Test
  void ignoresADemotedUnregisteredVoter() {
    ReplicaEntry never = new ReplicaEntry(3, ReplicaEntry.NO_DIRECTORY, 0, true, Role.LEARNER);
    PartitionEntry target = target(0, voter(1, 0), voter(2, 0), voter(4, 0), never);
    assertThat(next(B1, set(B1, B2, m(4, 0)), target)).isInstanceOf(Done.class);
  }

  @Test
  void waitsForTheNewReplicaToResync() {
    PartitionEntry target = target(1, voter(1, 0), voter(2, 0), voter(4, 1), leaving(3, 0));
    assertThat(next(B1, INITIAL_VOTERS, target)).isInstanceOf(Wait.class);
    assertVoters(next(B1, INITIAL_VOTERS, target, m(4, 1)), B1, B2, m(4, 1));
  }

  @Test
  void addsALearnerWhileAVoterIsDown() {
    PartitionEntry target = target(1, voter(1, 0), voter(2, 0), voter(3, 0), learner(4, 1));
    Set<RaftMember> up = set(B1, B2, m(4, 1));
    Step step =
        MembershipPlan.next(new LeaderView(B1, true, INITIAL_VOTERS, set(), target, up, up));
    assertThat(step).isInstanceOf(Change.class);
    assertThat(((Change) step).voters()).containsExactlyInAnyOrder(B1, B2, B3);
    assertThat(((Change) step).learners()).containsExactly(m(4, 1));
  }

  @Test
  void reportsARemovalOnce() {
    PartitionEntry target = target(1, voter(1, 0), voter(2, 0), voter(4, 1), leaving(3, 0));
    Step step = next(B1, set(B1, B2, m(4, 1)), target);
    assertThat(step).isInstanceOf(Report.class);
    assertThat(((Report) step).left()).containsExactly(leaving(3, 0));
  }

  @Test
  void reportsARemovalOnlyAfterAllVotersHaveIt() {
    PartitionEntry target = target(1, voter(1, 0), voter(2, 0), voter(4, 1), leaving(3, 0));
    Set<RaftMember> voters = set(B1, B2, m(4, 1));
    Step step =
        MembershipPlan.next(
            new LeaderView(B1, true, voters, set(), target, voters, set(B1, m(4, 1))));
    assertThat(step).isEqualTo(new Wait("for [b2:0] to receive the current configuration"));
  }

  @Test
  void waitsForARemainingVoterThatIsDown() {
    PartitionEntry target = target(1, voter(1, 0), voter(2, 0), voter(4, 1), leaving(3, 0));
    Set<RaftMember> up = set(B1, B3, m(4, 1));
    Step step =
        MembershipPlan.next(new LeaderView(B1, true, INITIAL_VOTERS, set(), target, up, up));
    assertThat(step).isInstanceOf(Wait.class);
  }

  @Test
  void removesAVoterThatIsDown() {
    PartitionEntry target = target(1, voter(1, 0), voter(2, 0), voter(3, 1), leaving(3, 0));
    Set<RaftMember> up = set(B1, B2, m(3, 1));
    assertVoters(
        MembershipPlan.next(new LeaderView(B1, true, INITIAL_VOTERS, set(), target, up, up)),
        B1,
        B2,
        m(3, 1));
  }

  @Test
  void swapsReplicasOnTheSameBrokerFirst() {
    PartitionEntry target =
        target(2, voter(1, 0), voter(3, 1), voter(4, 2), leaving(2, 0), leaving(3, 0));
    assertVoters(next(B1, INITIAL_VOTERS, target, m(3, 1)), B1, B2, m(3, 1));
  }

  @Test
  void waitsForTheConfigurationToCommit() {
    PartitionEntry target = target(1, voter(1, 0), voter(2, 0), voter(4, 1), leaving(3, 0));
    assertThat(
            MembershipPlan.next(
                new LeaderView(
                    B1, false, INITIAL_VOTERS, set(), target, set(B1, m(4, 1)), set(B1, m(4, 1)))))
        .isInstanceOf(Wait.class);
  }

  @Test
  void keepsAMemberNewerThanTheMetadata() {
    PartitionEntry old = target(0, voter(1, 0), voter(2, 0), voter(3, 0));
    assertThat(next(B1, set(B1, B2, m(4, 1)), old)).isInstanceOf(Wait.class);
  }

  @Test
  void removesARetiredMember() {
    PartitionEntry target = target(1, voter(1, 0), voter(2, 0), voter(3, 0));
    assertVoters(next(B1, set(B1, B2, B3, m(4, 1)), target), B1, B2, B3);
  }

  @Test
  void transfersLeadershipBeforeLeaving() {
    PartitionEntry target = target(1, voter(4, 1), voter(2, 0), voter(3, 0), leaving(1, 0));
    assertThat(next(B1, INITIAL_VOTERS, target)).isInstanceOf(Wait.class);
    assertThat(next(B1, INITIAL_VOTERS, target, m(4, 1))).isEqualTo(new MoveLeader(List.of(2, 3)));
    assertVoters(next(B2, INITIAL_VOTERS, target, m(4, 1)), B2, B3, m(4, 1));
  }

  @Test
  void removesTheLeaderLast() {
    PartitionEntry target =
        target(
            3, voter(4, 1), voter(5, 2), voter(6, 3), leaving(1, 0), leaving(2, 0), leaving(3, 0));
    Step first = next(B1, INITIAL_VOTERS, target, m(4, 1), m(5, 2), m(6, 3));
    assertVoters(first, B1, B3, m(4, 1));
  }

  /** A group of one briefly needs two voters. */
  @Test
  void aGroupOfOneGrowsBeforeItShrinks() {
    PartitionEntry target = target(1, voter(2, 1), leaving(1, 0));
    assertThat(next(B1, set(B1), target)).isInstanceOf(Wait.class);
    assertVoters(next(B1, set(B1), target, m(2, 1)), B1, m(2, 1));
    assertThat(next(B1, set(B1, m(2, 1)), target)).isEqualTo(new MoveLeader(List.of(2)));
    assertVoters(next(m(2, 1), set(B1, m(2, 1)), target), m(2, 1));
    assertThat(next(m(2, 1), set(m(2, 1)), target)).isInstanceOf(Report.class);
  }

  @Test
  void aLearnerBecomesAVoterInTwoSteps() {
    PartitionEntry target = target(1, voter(1, 0), voter(2, 0), voter(4, 1), learner(3, 0));
    Set<RaftMember> all = set(B1, B2, B3, m(4, 1));
    Step first =
        MembershipPlan.next(
            new LeaderView(B1, true, INITIAL_VOTERS, set(m(4, 1)), target, all, all));
    assertThat(first).isEqualTo(new Change(new ArrayList<>(INITIAL_VOTERS), List.of()));
    Step second =
        MembershipPlan.next(new LeaderView(B1, true, INITIAL_VOTERS, set(), target, all, all));
    assertVoters(second, B1, B2, m(4, 1));
    Step third =
        MembershipPlan.next(
            new LeaderView(B1, true, set(B1, B2, m(4, 1)), set(), target, all, all));
    assertThat(((Change) third).learners()).containsExactly(B3);
  }

  @Test
  void removesSurplusVotersTogether() {
    PartitionEntry target =
        target(0, voter(1, 0), voter(2, 0), voter(3, 0), learner(4, 0), learner(5, 0));
    Set<RaftMember> all = set(B1, B2, B3, m(4, 0), m(5, 0));
    assertVoters(next(B1, all, target), B1, B2, B3);
    assertThat(next(m(5, 0), all, target)).isEqualTo(new MoveLeader(List.of(1, 2, 3)));
  }
}
