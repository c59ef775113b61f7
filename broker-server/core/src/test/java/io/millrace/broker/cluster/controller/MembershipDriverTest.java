package io.millrace.broker.cluster.controller;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.Commands;
import io.millrace.broker.cluster.FakeMetadata;
import io.millrace.broker.cluster.metadata.MetadataCommands;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.Status;
import io.millrace.broker.raft.RaftMember;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.Test;

/** Edge cases. {@link MembershipSimulationTest} covers normal operation. */
class MembershipDriverTest {

  private static final RaftGroupId KEY = new RaftGroupId(new UUID(7, 1), 0);

  /** A broker that leads nothing. */
  private static class Groups implements LedRaftGroups {
    private final List<RaftMember> alone = new ArrayList<>();

    @Override
    public LeaderState leaderState(RaftGroupId key) {
      return null;
    }

    @Override
    public CompletableFuture<List<MemberState>> queryMembers(
        RaftGroupId key, Collection<Integer> brokers) {
      throw new AssertionError("leads nothing");
    }

    @Override
    public CompletableFuture<Status> change(
        RaftGroupId key, Collection<RaftMember> voters, Collection<RaftMember> learners) {
      throw new AssertionError("leads nothing");
    }

    @Override
    public void appendNoOp(RaftGroupId key) {
      throw new AssertionError("leads nothing");
    }

    @Override
    public boolean couldLead(RaftGroupId key, int broker) {
      throw new AssertionError("leads nothing");
    }

    @Override
    public CompletableFuture<Status> moveLeader(RaftGroupId key, int toBroker) {
      throw new AssertionError("leads nothing");
    }

    @Override
    public void forceSingleVoter(RaftGroupId key, RaftMember self) {
      alone.add(self);
    }

    @Override
    public void reportProgress(Map<RaftGroupId, String> progress) {}
  }

  /** Leads the group, with all others up and current. */
  private static final class Leader extends Groups {
    private final Set<Integer> behind = new TreeSet<>();
    private final List<Integer> movedTo = new ArrayList<>();

    @Override
    public LeaderState leaderState(RaftGroupId key) {
      Set<RaftMember> voters = new TreeSet<>();
      for (int id = 1; id <= 3; id++) {
        voters.add(new RaftMember(id, 0));
      }
      return key.equals(KEY)
          ? new LeaderState(new RaftMember(1, 0), 5, 1, 1, true, voters, Set.of())
          : null;
    }

    @Override
    public CompletableFuture<List<MemberState>> queryMembers(
        RaftGroupId key, Collection<Integer> brokers) {
      return CompletableFuture.completedFuture(
          brokers.stream()
              .map(id -> new MemberState(new RaftMember(id, id > 3 ? 1 : 0), true, 1, 1))
              .toList());
    }

    @Override
    public boolean couldLead(RaftGroupId key, int broker) {
      return !behind.contains(broker);
    }

    @Override
    public CompletableFuture<Status> moveLeader(RaftGroupId key, int toBroker) {
      movedTo.add(toBroker);
      return CompletableFuture.completedFuture(Status.OK);
    }
  }

  @Test
  void leavingLeaderTransfersToTheFirstEligibleVoter() throws InterruptedException {
    FakeMetadata metadata = new FakeMetadata();
    for (int id = 1; id <= 4; id++) {
      metadata.commit(Commands.register(id));
    }
    metadata.commit(Commands.create("orders", KEY.topicId(), List.of(1, 2, 3)));
    metadata.commit(MetadataCommands.setTargets(metadata.truth(), Map.of(KEY, List.of(2, 3, 4))));
    Leader groups = new Leader();
    groups.behind.addAll(List.of(2, 3));
    MembershipDriver driver = new MembershipDriver(1, metadata, groups, state -> true, () -> 0);
    driver.pass(); // Claims the term.
    driver.pass();
    assertThat(groups.movedTo).isEmpty();
    groups.behind.remove(3);
    driver.pass();
    assertThat(groups.movedTo).containsExactly(3);
  }

  /** Repeating a finished recovery would split the group. */
  @Test
  void staleMetadataDoesNotTriggerUnsafeRecovery() throws InterruptedException {
    FakeMetadata metadata = new FakeMetadata();
    for (int id = 1; id <= 3; id++) {
      metadata.commit(Commands.register(id));
    }
    metadata.commit(Commands.create("orders", KEY.topicId(), List.of(1, 2, 3)));
    metadata.commit(MetadataCommands.lossAccepted(KEY, new RaftMember(2, 0), 8, 0, "two disks"));
    Groups groups = new Groups();
    boolean[] caughtUp = new boolean[1];
    MembershipDriver driver =
        new MembershipDriver(2, metadata, groups, state -> caughtUp[0], () -> 0);
    driver.pass();
    assertThat(groups.alone).isEmpty();
    caughtUp[0] = true;
    driver.pass();
    assertThat(groups.alone).containsExactly(new RaftMember(2, 0));
  }
}
