package io.millrace.broker.raft.election;

import static org.assertj.core.api.Assertions.assertThat;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import io.millrace.broker.raft.election.ElectionPolicy.State;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.slf4j.LoggerFactory;

/** At first, the replica is on broker 1, follows broker 2, and all brokers have long been up. */
class ElectionPolicyTest {

  private static final int PREFERRED = 2;

  private final FakeReplica replica = new FakeReplica("orders-0", 1);
  private final ElectionPolicy policy = replica.policy;

  @Test
  void followerWaitsLongWhileItsLeadersBrokerIsUp() {
    assertState(State.FOLLOWING, 10_000);
    replica.idle = true;
    assertState(State.QUIESCENT, 14_000);
  }

  @Test
  void failureOfTheLeadersBrokerStartsAFastElectionEvenInAnIdleGroup() {
    replica.idle = true;
    leaderFails();
    assertState(State.FAST_ELECTION, 60);

    replica.leader = 3;
    policy.tick(100);
    assertState(State.QUIESCENT, 14_000);
    assertThat(replica.timers).endsWith(2000);
  }

  @Test
  void fastElectionResumesIfALateCandidateDeposesTheWinner() {
    leaderFails();
    replica.leader = 3;
    policy.tick(100);
    replica.leader = 0;
    policy.tick(200);

    assertState(State.FAST_ELECTION, 60);
    assertThat(replica.timers).containsExactly(60, 2000, 60);
  }

  @Test
  void transferSoonAfterAFastElectionGetsTheNormalTimeout() {
    leaderFails();
    replica.leader = 1;
    policy.tick(100);

    replica.leader = 0; // The node reads the timeout as the transfer begins.
    assertState(State.NORMAL_ELECTION, 2000);
  }

  @Test
  void fastElectionBacksOffAndEndsWithoutAMajority() {
    leaderFails();
    for (int now = 100; now <= 8000; now += 100) {
      assertThat(policy.tick(now)).isTrue();
    }

    assertThat(policy.tick(8100)).isFalse();
    assertState(State.NORMAL_ELECTION, 2000);
    assertThat(replica.timers).containsExactly(60, 400, 800, 1600, 2000);
  }

  @Test
  void timeoutGrowsOnlyWithTheUptimeOfABrokerThatHasReturned() {
    replica.idle = true;
    leaderFails();
    replica.upMillis[2] = 0;
    policy.brokerReturned(2, 50);
    assertState(State.FOLLOWING, 2000);

    replica.upMillis[2] = 5000;
    assertState(State.FOLLOWING, 5000);
  }

  @Test
  void onlyTheLeadersOwnCampaignCountsAsItsResignation() {
    policy.preVoteRequested(3, 8);
    policy.preVoteRequested(2, 7); // A delayed request from before its election.
    assertState(State.FOLLOWING, 10_000);

    policy.preVoteRequested(2, 9);
    assertState(State.NORMAL_ELECTION, 2000);
    replica.term = 9;
    assertState(State.FOLLOWING, 10_000);
  }

  @Test
  void voterWaitsForACandidateUntilThatGivesUpOrFails() {
    leaderFails();
    policy.voteRequested(3, 8);
    assertState(State.AWAITING_CANDIDATE, 15_000);
    policy.preVoteRequested(3, 9);
    assertState(State.FAST_ELECTION, 60);

    policy.voteRequested(3, 9);
    replica.term = 9;
    assertState(State.AWAITING_CANDIDATE, 30_000);
    replica.upMillis[3] = -1;
    assertState(State.FAST_ELECTION, 60);
  }

  @Test
  void candidateIsNotAwaitedOnceItsTermHasHadALeader() {
    policy.voteRequested(3, 8);
    replica.term = 8;
    policy.leaderElected(8);

    leaderFails();
    assertState(State.FAST_ELECTION, 60);
  }

  @Test
  void candidateWaitsOnlyForVotesThatCanStillArrive() {
    leaderFails();
    policy.campaignBegan();
    replica.term = 8;
    policy.voterResponded(3, 7);
    assertThat(policy.voteTimeoutMillis()).isEqualTo(15_000);
    policy.voterResponded(3, 8);
    assertThat(policy.voteTimeoutMillis()).isZero();

    policy.campaignBegan();
    replica.term = 9;
    assertThat(policy.voteTimeoutMillis()).isEqualTo(30_000);
    replica.upMillis[3] = 200;
    assertThat(policy.voteTimeoutMillis()).isEqualTo(200);
  }

  @Test
  void backoffIsKeptUntilALeaderIsKnown() {
    replica.term = 20;
    assertThat(policy.backoffMillis()).isEqualTo(60_000);
    policy.leaderElected(20);
    assertThat(policy.backoffMillis()).isEqualTo(15_000);
  }

  @Test
  void waveOfElectionsNamesItsWinnersAndWarnsOfTheRest() {
    var log = new ListAppender<ILoggingEvent>();
    log.start();
    var logger = (Logger) LoggerFactory.getLogger(ElectionWave.class);
    logger.setLevel(Level.INFO);
    logger.addAppender(log);
    var foundItsLeader = new FakeReplica("orders-1", 1);
    var quick = new FakeReplica("orders-2", 1);
    quick.leader = 0;
    var wave = new ElectionWave();
    leaderFails();
    wave.add(List.of(policy, foundItsLeader.policy, quick.policy), "broker 2 went down", 0);

    for (int now = 100; now < 30_000; now += 100) {
      if (now == 200) {
        quick.leader = 1;
        quick.term = 8;
      } else if (now == 25_000) {
        replica.leader = 3;
        replica.term = 8;
      }
      wave.tick(now);
    }

    logger.detachAppender(log);
    assertThat(log.list)
        .map(ILoggingEvent::getFormattedMessage)
        .satisfiesExactly(
            line ->
                assertThat(line).endsWith(" 200 ms after broker 2 went down: broker 1 has won 1"),
            line -> assertThat(line).contains("no leader for 1 of its Raft groups, 10 s after"),
            line -> assertThat(line).contains("20 s after broker 2 went down"),
            line ->
                assertThat(line).endsWith("25000 ms after broker 2 went down: broker 3 has won 1"));
  }

  @Test
  void leaderWaitsLongOnlyWhileAMajorityIsRunning() {
    replica.leader = 1;
    replica.upMillis[2] = -1;
    assertThat(policy.stepDownTimeoutMillis()).isEqualTo(10_000);
    policy.followerResponded(3, false);
    assertThat(policy.stepDownTimeoutMillis()).isEqualTo(1600);
    policy.followerResponded(3, true);
    assertThat(policy.stepDownTimeoutMillis()).isEqualTo(10_000);
  }

  @Test
  void newReplicaWaitsForThePreferredLeaderUnlessItsDiskIsUnusable() {
    replica.term = 0;
    replica.leader = 0;
    policy.beginFastElection(0, 0, 0);
    assertState(State.AWAITING_PREFERRED_LEADER, 10_000);

    replica.usableDisks = false;
    assertState(State.FAST_ELECTION, 300);
  }

  @Test
  void preferredLeaderCampaignsFirstInANewPartition() {
    assertThat(firstCandidates(0, 0)).containsOnly(PREFERRED);
    assertThat(firstCandidates(1, 0)).containsOnly(PREFERRED);
  }

  @Test
  void firstCandidateAsksAtOnceAndThenLeavesTimeForThePreVote() {
    var first = new FakeReplica("orders-0", PREFERRED);
    first.term = 0;
    first.leader = 0;
    first.policy.beginFastElection(ElectionPolicy.NO_BROKER, 0, 0);
    first.policy.tick(100);
    assertThat(first.timers).containsExactly(5, 100);
  }

  @Test
  void otherElectionsAreSpreadOverTheSurvivors() {
    assertThat(firstCandidates(PREFERRED, 0)).containsOnly(1, 3);
    assertThat(firstCandidates(0, 7)).containsOnly(1, 2, 3);
  }

  /** Returns the brokers whose timer fires first in any of several partitions. */
  private static Set<Integer> firstCandidates(int failedBroker, long term) {
    Set<Integer> first = new HashSet<>();
    for (int partition = 0; partition < 6; partition++) {
      var byTimer = new TreeMap<Integer, Integer>();
      for (int broker = 1; broker <= 3; broker++) {
        if (broker != failedBroker) {
          var survivor = new FakeReplica("orders-" + partition, broker);
          survivor.term = term;
          survivor.policy.beginFastElection(failedBroker, 0, 0);
          assertThat(byTimer.put(survivor.timers.get(0), broker)).as("a tie").isNull();
        }
      }
      first.add(byTimer.firstEntry().getValue());
    }
    return first;
  }

  private void leaderFails() {
    replica.upMillis[2] = -1;
    policy.beginFastElection(2, 0, 0);
  }

  private void assertState(State state, int timeoutMillis) {
    assertThat(policy.state()).isEqualTo(state);
    assertThat(policy.electionTimeoutMillis()).isEqualTo(timeoutMillis);
  }

  private static final class FakeReplica implements ElectionPolicy.Node, ElectionPolicy.Brokers {
    final ElectionPolicy policy;
    final List<Integer> timers = new ArrayList<>();
    final long[] upMillis = {-1, 60_000, 60_000, 60_000};
    final int self;
    int leader = 2;
    long term = 7;
    boolean idle;
    boolean usableDisks = true;

    FakeReplica(String group, int self) {
      this.self = self;
      policy =
          new ElectionPolicy(
              new ElectionPolicy.Config(group, self, PREFERRED, 2000, 800), this, this);
    }

    @Override
    public boolean isLeader() {
      return leader == self;
    }

    @Override
    public boolean isFollower() {
      return leader != self;
    }

    @Override
    public boolean isVoter() {
      return true;
    }

    @Override
    public boolean hasStopped() {
      return false;
    }

    @Override
    public long term() {
      return term;
    }

    @Override
    public int leader() {
      return leader;
    }

    @Override
    public List<Integer> voters() {
      return List.of(1, 2, 3);
    }

    @Override
    public boolean hasEmptyLog() {
      return term == 0;
    }

    @Override
    public boolean hasAppliedAll() {
      return idle;
    }

    @Override
    public void restartTimer(int intervalMillis, int jitterMillis) {
      timers.add(intervalMillis);
    }

    @Override
    public long upMillis(int broker) {
      return upMillis[broker];
    }

    @Override
    public boolean hasUsableDisk(int broker) {
      return usableDisks;
    }
  }
}
