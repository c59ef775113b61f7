package io.millrace.broker.replica;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.ManualScheduler;
import io.millrace.broker.raft.RaftMember;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.LongConsumer;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class QuorumRoundsTest {

  private final ManualScheduler scheduler = new ManualScheduler();
  private final List<LongConsumer> sent = new ArrayList<>();
  private final QuorumRounds rounds = new QuorumRounds(sent::add, Runnable::run, scheduler);

  @Test
  void readsThatArriveDuringARoundShareTheNextOne() {
    CompletableFuture<Long> first = rounds.join();
    var later = IntStream.range(0, 1000).mapToObj(i -> rounds.join()).toList();
    assertThat(sent).hasSize(1);

    sent.get(0).accept(4);
    assertThat(first).isCompletedWithValue(4L);
    assertThat(later).noneMatch(CompletableFuture::isDone);

    sent.get(1).accept(0);
    assertThat(later).allSatisfy(read -> assertThat(read).isCompletedWithValue(0L));
    assertThat(sent).hasSize(2);
  }

  @Test
  void lateResultOfAnExpiredRoundConfirmsNothing() {
    CompletableFuture<Long> first = rounds.join();
    CompletableFuture<Long> second = rounds.join();
    scheduler.advance(QuorumRounds.TIMEOUT_MILLIS);
    assertThat(first).isCompletedWithValue(0L);

    sent.get(0).accept(4);
    assertThat(second).isNotDone();
    sent.get(1).accept(4);
    assertThat(second).isCompletedWithValue(4L);
  }

  private static Collection<RaftMember> voters(int... brokers) {
    return IntStream.of(brokers).mapToObj(id -> new RaftMember(id, 0)).toList();
  }

  @Test
  void jointConfigurationNeedsBothMajorities() {
    var tally = new HeartbeatTally(List.of(voters(1, 2, 4), voters(1, 2, 3), voters()));
    tally.add(new RaftMember(1, 0), true);
    tally.add(new RaftMember(4, 0), true);
    tally.add(new RaftMember(2, 0), false);
    assertThat(tally.confirmed).isNotDone();
    tally.add(new RaftMember(3, 0), true);
    assertThat(tally.confirmed).isCompletedWithValue(true);
  }

  @Test
  void roundFailsAsSoonAsNoMajorityIsPossible() {
    var tally = new HeartbeatTally(List.of(voters(1, 2, 3, 4, 5)));
    tally.add(new RaftMember(2, 0), false);
    tally.add(new RaftMember(3, 0), false);
    assertThat(tally.confirmed).isNotDone();
    tally.add(new RaftMember(4, 0), false);
    assertThat(tally.confirmed).isCompletedWithValue(false);
  }
}
