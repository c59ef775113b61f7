package io.millrace.broker.cluster.controller;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.cluster.Commands;
import io.millrace.broker.cluster.FakeCluster;
import io.millrace.broker.cluster.LeadershipPolicy;
import io.millrace.broker.cluster.metadata.ProposalOutcome;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.cluster.metadata.state.TopicEntry;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.protocol.message.PeerPingRequest.Symptom;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class LeaderBalancerTest {

  private static final UUID ORDERS = new UUID(7, 100);

  private final FakeCluster cluster = FakeCluster.started(3);
  private final List<LeaderBalancePlanner.Move> moves = new ArrayList<>();
  private final List<CompletableFuture<Status>> replies = new ArrayList<>();
  private final List<Integer> loading = new ArrayList<>();
  private boolean active = true;
  private long term = 10;
  private LeaderBalancer driver;

  private final LeaderMover mover =
      move -> {
        moves.add(move);
        CompletableFuture<Status> reply = new CompletableFuture<>();
        replies.add(reply);
        return reply;
      };

  @BeforeEach
  void sixPartitionsAllLedByBrokerOne() {
    List<List<Integer>> partitions = new ArrayList<>();
    for (int p = 0; p < 6; p++) {
      partitions.add(List.of(1 + p % 3, 1 + (p + 1) % 3, 1 + (p + 2) % 3));
    }
    cluster.join(commit(Commands.create("orders", ORDERS, partitions)));
    for (int broker = 1; broker <= 3; broker++) {
      ReplicaId[] replicas = new ReplicaId[6];
      for (int p = 0; p < 6; p++) {
        replicas[p] = new ReplicaId(ORDERS, p, 0);
      }
      cluster.join(commit(Commands.started(broker, replicas)));
    }
    for (int p = 0; p < 6; p++) {
      cluster.lead(topic(), p, 1, term);
    }
    driver =
        new LeaderBalancer(
            cluster.node(1).group,
            cluster.node(1).leaders,
            this::policy,
            () -> active,
            mover,
            cluster.scheduler);
    driver.start();
  }

  private LeadershipPolicy policy() {
    Map<Integer, LeadershipPolicy.Broker> up = new HashMap<>();
    for (int id = 1; id <= 3; id++) {
      Set<Symptom> symptoms = loading.contains(id) ? Set.of(Symptom.LOADING) : Set.of();
      up.put(id, new LeadershipPolicy.Broker(60_000, symptoms));
    }
    up.keySet().removeAll(cluster.unreachable);
    return new LeadershipPolicy(1, 3, up, List.of(), false, Set.of());
  }

  private CompletableFuture<ProposalOutcome> commit(
      io.millrace.broker.cluster.message.MetadataCommand command) {
    return cluster.node(1).group.propose(command);
  }

  private TopicEntry topic() {
    return cluster.node(1).group.state().topic(ORDERS);
  }

  private void waitOutPause() {
    cluster.scheduler.advance(LeaderBalancer.CHANGE_PAUSE_MILLIS + 2 * LeaderBalancer.TICK_MILLIS);
  }

  /** The leader hands over and the new one announces itself. */
  private void finish(int move) {
    LeaderBalancePlanner.Move done = moves.get(move);
    replies.get(move).complete(Status.OK);
    cluster.node(done.from()).leaders.localStopped(ORDERS, done.key().partition());
    cluster.lead(topic(), done.key().partition(), done.to(), ++term);
  }

  @Test
  void movesOneLeaderAtATimeUntilEven() {
    waitOutPause();
    assertThat(moves).hasSize(1);
    waitOutPause();
    assertThat(moves).hasSize(1);
    for (int i = 0; i < 4; i++) {
      finish(i);
      cluster.scheduler.advance(2 * LeaderBalancer.TICK_MILLIS);
    }
    assertThat(moves).hasSize(4);
    waitOutPause();
    assertThat(moves).hasSize(4);
    assertThat(cluster.node(1).group.state().raftGroupIds())
        .map(id -> cluster.node(1).leaders.leader(id.topicId(), id.partition()).broker())
        .containsExactlyInAnyOrder(1, 1, 2, 2, 3, 3);
    assertThat(moves).allSatisfy(m -> assertThat(m.from()).isEqualTo(1));
    for (int p = 0; p < 6; p++) {
      assertThat(cluster.node(1).leaders.leader(ORDERS, p).broker())
          .isEqualTo(topic().partition(p).replicas().get(0).broker());
    }
  }

  @Test
  void pausesAfterAnUnrelatedElection() {
    cluster.scheduler.advance(LeaderBalancer.CHANGE_PAUSE_MILLIS - 100);
    cluster.lead(topic(), 3, 2, ++term);
    cluster.scheduler.advance(LeaderBalancer.CHANGE_PAUSE_MILLIS - 100);
    assertThat(moves).isEmpty();
    cluster.scheduler.advance(1000);
    assertThat(moves).hasSize(1);
  }

  @Test
  void doesNothingWhileAnotherBrokerBalances() {
    active = false;
    waitOutPause();
    assertThat(moves).isEmpty();
    active = true;
    cluster.scheduler.advance(LeaderBalancer.CHANGE_PAUSE_MILLIS - 100);
    assertThat(moves).isEmpty();
    cluster.scheduler.advance(1000);
    assertThat(moves).hasSize(1);
  }

  @Test
  void moveNeedsOnlyItsSourceAndItsTarget() {
    cluster.unreachable.add(2);
    waitOutPause();
    assertThat(moves).map(LeaderBalancePlanner.Move::to).containsExactly(3);
  }

  @Test
  void givesNothingToABrokerThatThePolicyExcludes() {
    loading.addAll(List.of(2, 3));
    waitOutPause();
    assertThat(moves).isEmpty();

    loading.clear();
    waitOutPause();
    assertThat(moves).hasSize(1);
  }

  @Test
  void skipsAPartitionAfterARejectedTransfer() {
    waitOutPause();
    replies.get(0).complete(Failure.rejected("broker 2 is 40 entries behind"));
    cluster.scheduler.advance(2 * LeaderBalancer.TICK_MILLIS);
    assertThat(moves).hasSize(2);
    assertThat(moves.get(1).key()).isNotEqualTo(moves.get(0).key());
    replies.get(1).completeExceptionally(new IllegalStateException("connection lost"));
    cluster.scheduler.advance(2 * LeaderBalancer.TICK_MILLIS);
    assertThat(moves).hasSize(3);
    assertThat(moves.get(2).key()).isNotIn(moves.get(0).key(), moves.get(1).key());
  }

  @Test
  void abandonsATransferAfterTheTimeout() {
    waitOutPause();
    replies.get(0).complete(Status.OK);
    cluster.scheduler.advance(LeaderBalancer.MOVE_TIMEOUT_MILLIS + LeaderBalancer.TICK_MILLIS);
    assertThat(moves).hasSize(2);
    assertThat(moves.get(1).key()).isNotEqualTo(moves.get(0).key());
    cluster.scheduler.advance(LeaderBalancer.FAILED_PAUSE_MILLIS);
  }

  @Test
  void nothingMovesAfterClose() {
    driver.close();
    waitOutPause();
    assertThat(moves).isEmpty();
  }

  @Test
  void firstLeadersOfNewTopicsDoNotPauseTheBalancing() {
    for (int second = 0; second < 7; second++) {
      UUID temporary = new UUID(8, second);
      cluster.node(1).leaders.localStarted(temporary, 0, 1);
      cluster.scheduler.advance(1000);
      cluster.node(1).leaders.localStopped(temporary, 0);
    }
    assertThat(moves).hasSize(1);
  }
}
