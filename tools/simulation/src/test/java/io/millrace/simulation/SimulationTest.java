package io.millrace.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.broker.common.Mark;
import java.util.Collections;
import java.util.Set;
import java.util.function.LongFunction;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** A fixed seed, and the schedules that once exposed a bug. */
class SimulationTest {

  private static final int MAX_SEEDS = 500;

  private static final Simulator SIMULATOR = Simulator.load();

  /** Runs a scenario that must violate no guarantee. */
  static Simulator.Result check(Scenario scenario) throws InterruptedException {
    Simulator.Result result = SIMULATOR.run(scenario, Simulator.Listener.NONE);
    assertThat(result.report().violations()).as("%s", scenario).isEmpty();
    return result;
  }

  private static String repeated(int times, String steps) {
    return String.join(",", Collections.nCopies(times, steps));
  }

  private static Scenario schedule(long seed, String steps, Set<Mark> aims, Feature... features) {
    return new Scenario(
        seed,
        Set.of(features),
        Stream.of(steps.split(",")).map(Scenario::parseStep).toList(),
        aims);
  }

  /**
   * Checks a schedule with one seed after another, until a run reaches the goal. Nearly any edit
   * changes what a seed means, so a fixed one would soon pass without coming near the old bug.
   */
  private static void checkUntil(Predicate<Simulator.Result> goal, LongFunction<Scenario> schedule)
      throws InterruptedException {
    for (long seed = 1; !goal.test(check(schedule.apply(seed))); seed++) {
      assertThat(seed).as("the seeds that have missed the goal").isLessThan(MAX_SEEDS);
    }
  }

  private static Predicate<Simulator.Result> reaches(Mark mark) {
    return result -> result.reached().containsKey(mark);
  }

  @Test
  void keepsTheGuarantees() throws InterruptedException {
    check(Scenario.of(5));
  }

  @Test
  void replacedDiskThatIsFullAtFirstStillJoins() throws InterruptedException {
    checkUntil(
        reaches(Mark.NEW_REPLICA),
        seed -> schedule(seed, "wipe:0:0:overlap,full_disk:0:2000:recover", Set.of()));
  }

  /** Only the follower that must resync reaches both of the other brokers. */
  @Test
  void resyncNeedsNoElectionAcrossADeadLink() throws InterruptedException {
    checkUntil(
        reaches(Mark.TOO_FAR_BEHIND),
        seed ->
            schedule(seed, "kill:0:8000:heal,bridge:1:45000:heal", Set.of(), Feature.RETENTION));
  }

  /**
   * Its peers acknowledge no ping until it has registered, and have no metadata leader at first.
   */
  @Tag("faults")
  @Test
  void replacedDiskJoinsAfterALongWait() throws InterruptedException {
    check(schedule(1, "bridge:1:10000:overlap,wipe:18:8000:recover", Set.of()));
  }

  /** The choices select the variant that slows down all disks and kills a broker. */
  @Tag("faults")
  @Test
  void electionsEndOnSlowDisks() throws InterruptedException {
    for (long seed = 1; seed <= 8; seed++) {
      check(schedule(seed, "slow_fsync:17:45000:recover", Set.of()));
    }
  }

  /** Each broker in turn accepts no connections from its peers. One of them leads the metadata. */
  @Tag("faults")
  @Test
  void transactionsAndQueuesOutlastAFirewall() throws InterruptedException {
    String steps = "one_way:18:45000:recover,one_way:22:45000:recover,one_way:8:45000:recover";
    for (long seed = 1; seed <= 3; seed++) {
      check(schedule(seed, steps, Set.of(), Feature.TRANSACTIONS, Feature.QUEUES));
    }
  }

  /** The steps hit the term of the last entry in a segment, and then force an election. */
  @Tag("faults")
  @Test
  void flippedTermDoesNotStopThePartition() throws InterruptedException {
    String steps =
        repeated(
            4, "corrupt:171:0:overlap,kill:0:0:recover,corrupt:279:0:overlap,kill:1:0:recover");
    checkUntil(reaches(Mark.IMPOSSIBLE_TERM), seed -> schedule(seed, steps, Set.of()));
  }

  /** A term is flipped, and all brokers lose power before it is repaired. */
  @Tag("faults")
  @Test
  void flippedTermLosesNoRecordAfterAPowerLoss() throws InterruptedException {
    String steps = repeated(3, "corrupt:171:0:overlap,power_loss:3:10:recover");
    // Only with fsync=always does the power loss come before the repair, and no tail is unsynced.
    // The recovery point then exposes the flip, so it is repaired as corruption.
    for (long first = 0; first < 200; first += 20) {
      long offset = first;
      checkUntil(
          reaches(Mark.CORRUPTION).and(reaches(Mark.UNSYNCED_TAIL).negate()),
          seed -> schedule(offset + seed, steps, Set.of()));
    }
  }

  /** No log reaches a floor, so the metadata leader must compare them all. */
  @Tag("faults")
  @Test
  void partitionWithoutFsyncGetsALeaderAfterPowerLosses() throws InterruptedException {
    String steps = "power_loss:1:500:overlap,power_loss:3:500:recover,power_loss:2:500:recover";
    for (long first = 0; first < 100; first += 10) {
      long offset = first;
      checkUntil(reaches(Mark.LOWERED_FLOOR), seed -> schedule(offset + seed, steps, Set.of()));
    }
  }

  /** A new leader truncates its log while its first probe of broker 1 is held up. */
  @Tag("faults")
  @Test
  void replicationResumesAfterAProbeOverlapsInstallSnapshot() throws InterruptedException {
    String steps =
        repeated(
            3,
            "partition:3:300:overlap,leader_transfer:1:950:recover,"
                + "partition:3:300:overlap,leader_transfer:2:950:recover");
    checkUntil(
        reaches(Mark.STALLED_REPLICATOR),
        seed -> schedule(seed, steps, Set.of(), Feature.RETENTION));
  }

  /**
   * All clocks are slow before a power loss and correct after it, which looks like a long downtime.
   */
  @Test
  void retryAfterAnApparentDowntimeIsNotStoredTwice() throws InterruptedException {
    String outage = "clock_skew:12:1500:overlap,power_loss:3:100:recover";
    checkUntil(reaches(Mark.LATE_RETRY), seed -> schedule(seed, repeated(2, outage), Set.of()));
  }

  /**
   * The slow broker follows two of the three bulk partitions, so it needs 16 MiB. They take half a
   * minute, which is much longer than any request timeout.
   */
  @Test
  void slowLinkCarriesEachEntryOnce() throws InterruptedException {
    long missing = 16 << 20;

    var result = check(schedule(1, "slow_link:3:60000:recover", Set.of()));

    assertThat(result.slowLinkBytes()).isBetween(missing, missing * 12 / 10);
  }

  /** These runs are long enough for the timers that fire only once a minute. */
  @Tag("faults")
  @Test
  void defaultSeedsReplayExactly() throws InterruptedException {
    for (long seed = 1; seed <= 10; seed++) {
      assertReplays(Scenario.of(seed));
    }
  }

  /** Only a few seeds close a Java queue consumer that has several requests in flight. */
  @Tag("faults")
  @Test
  void queueConsumersReplayExactly() throws InterruptedException {
    for (long seed = 1; seed <= 30; seed++) {
      assertReplays(schedule(seed, "kill:0:15000:heal", Set.of(), Feature.QUEUES));
    }
  }

  private static void assertReplays(Scenario scenario) throws InterruptedException {
    assertThat(check(scenario).hash()).as("%s", scenario).isEqualTo(check(scenario).hash());
  }

  @Test
  void replaysExactly() throws InterruptedException {
    var scenario =
        schedule(
            1,
            "power_loss:0:2000:heal,rolling_restart:0:1000:heal",
            Set.of(Mark.JOURNAL_REPLAY),
            Feature.values());

    assertReplays(scenario);
    assertThat(scenario.toString())
        .endsWith("--steps power_loss:0:2000:heal,rolling_restart:0:1000:heal");
  }
}
