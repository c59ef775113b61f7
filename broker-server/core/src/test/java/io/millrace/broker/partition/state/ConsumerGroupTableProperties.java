package io.millrace.broker.partition.state;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.limit.Limit;
import io.millrace.broker.limit.Quota;
import io.millrace.broker.partition.message.ClaimCommand;
import io.millrace.broker.partition.message.CommitCommand;
import io.millrace.broker.partition.message.EraseCommand;
import io.millrace.broker.partition.message.GroupCommand;
import io.millrace.protocol.message.StartPolicy;
import java.util.ArrayList;
import java.util.List;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.Tuple;

/** Applies random commands, including late, duplicate and fenced ones. */
class ConsumerGroupTableProperties {

  private static final long END = 60;

  @Provide
  Arbitrary<List<GroupCommand>> histories() {
    Arbitrary<Long> epochs = Arbitraries.longs().between(1, 6);
    Arbitrary<GroupCommand> claims =
        Combinators.combine(
                epochs,
                Arbitraries.of("a", "b"),
                Arbitraries.of(
                    StartPolicy.START_EARLIEST, StartPolicy.START_LATEST, StartPolicy.START_NONE))
            .as(
                (epoch, member, start) ->
                    command()
                        .setClaim(
                            ClaimCommand.newBuilder()
                                .setEpoch(epoch)
                                .setMember(member)
                                .setStart(start))
                        .build());
    Arbitrary<GroupCommand> commits =
        Combinators.combine(
                Arbitraries.longs().between(0, 6),
                Arbitraries.longs().between(0, 50),
                Arbitraries.integers().between(0, 5),
                Arbitraries.integers().between(0, 9),
                Arbitraries.longs().between(0, 6))
            .as(ConsumerGroupTableProperties::commit);
    Arbitrary<GroupCommand> erases =
        epochs.map(
            epoch -> command().setErase(EraseCommand.newBuilder().setFenceEpoch(epoch)).build());
    return Arbitraries.frequencyOf(Tuple.of(4, claims), Tuple.of(8, commits), Tuple.of(1, erases))
        .list()
        .ofMaxSize(60);
  }

  private static GroupCommand.Builder command() {
    return GroupCommand.newBuilder().setGroup("g");
  }

  private static GroupCommand commit(long epoch, long offset, int length, int kind, long fence) {
    CommitCommand.Builder commit =
        CommitCommand.newBuilder()
            .setClaimEpoch(epoch)
            .setOffset(offset)
            .setRewind(kind == 0)
            .setRelease(kind == 1);
    if (length > 0) {
      commit.addRanges(offset + 2).addRanges(offset + 2 + length);
    }
    if (epoch == 0 && kind > 5) {
      commit.setFenceEpoch(fence);
    }
    return command().setCommit(commit).build();
  }

  @Property(tries = 2000)
  void fenceEpochNeverDecreasesAndOnlyOwnerCommits(
      @ForAll("histories") List<GroupCommand> history) {
    ConsumerGroupTable table = new ConsumerGroupTable(new Quota(Limit.OFFSET_MEMORY, 1 << 30));
    for (GroupCommand command : history) {
      GroupOffsets before = table.get("g");
      GroupOutcome outcome = table.apply(command, 0, END, END);
      GroupOffsets after = table.get("g");
      if (!outcome.accepted()) {
        assertThat(after).isEqualTo(before);
        continue;
      }
      long fence = before == null ? 0 : before.fenceEpoch();
      assertThat(after.fenceEpoch()).isGreaterThanOrEqualTo(fence);
      if (command.hasCommit()) {
        checkCommit(command.getCommit(), before, after);
      }
      if (command.hasClaim()) {
        assertThat(after.held()).isTrue();
        assertThat(after.fenceEpoch()).isEqualTo(command.getClaim().getEpoch());
        if (before != null && before.processed() != null) {
          assertThat(after.processed()).isEqualTo(before.processed());
        }
      }
    }
  }

  private static void checkCommit(CommitCommand commit, GroupOffsets before, GroupOffsets after) {
    boolean member = commit.getClaimEpoch() != 0;
    if (member) {
      assertThat(before.fenceEpoch()).isEqualTo(commit.getClaimEpoch());
    } else if (before != null && before.held()) {
      assertThat(commit.getFenceEpoch()).isGreaterThan(before.fenceEpoch());
      assertThat(after.held()).isFalse();
    }
    if (!commit.getRewind() && before != null && before.processed() != null) {
      assertThat(after.processed().union(before.processed())).isEqualTo(after.processed());
    }
  }

  @Property(tries = 500)
  void replayFromAnyImageGivesTheSameState(@ForAll("histories") List<GroupCommand> history) {
    ConsumerGroupTable whole = new ConsumerGroupTable(new Quota(Limit.OFFSET_MEMORY, 1 << 30));
    ConsumerGroupTable restored = new ConsumerGroupTable(new Quota(Limit.OFFSET_MEMORY, 1 << 30));
    int half = history.size() / 2;
    List<GroupOutcome> outcomes = new ArrayList<>();
    for (int i = 0; i < history.size(); i++) {
      if (i == half) {
        restored.restore(whole.toImage());
      }
      outcomes.add(whole.apply(history.get(i), 0, END, END));
      if (i >= half) {
        assertThat(restored.apply(history.get(i), 0, END, END)).isEqualTo(outcomes.get(i));
      }
    }
    if (!history.isEmpty()) {
      assertThat(restored.toImage()).isEqualTo(whole.toImage());
    }
  }
}
