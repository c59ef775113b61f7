package io.millrace.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.tools.fault.torture.Step;
import java.util.EnumSet;
import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Fixed seeds, and the schedules that once exposed a bug. */
class SimulationTest {

  private static final Simulator SIMULATOR = Simulator.load();

  /** Runs a scenario that must violate no guarantee. */
  static Simulator.Result check(Scenario scenario) throws InterruptedException {
    Simulator.Result result = SIMULATOR.run(scenario, Simulator.Listener.NONE);
    assertThat(result.report().violations()).as("%s", scenario).isEmpty();
    return result;
  }

  private static List<Step> steps(String text) {
    return Stream.of(text.split(",")).map(Scenario::parseStep).toList();
  }

  @ParameterizedTest
  @ValueSource(longs = {3, 5})
  void keepsTheGuarantees(long seed) throws InterruptedException {
    check(Scenario.of(seed));
  }

  @Test
  void replacedDiskThatIsFullAtFirstStillJoins() throws InterruptedException {
    check(new Scenario(1, Set.of(), steps("wipe:0:0:overlap,full_disk:0:2000:recover")));
  }

  /** Only the follower that must resync reaches both of the other brokers. */
  @Test
  void resyncNeedsNoElectionAcrossADeadLink() throws InterruptedException {
    check(
        new Scenario(1, Set.of(Feature.RETENTION), steps("kill:0:8000:heal,bridge:1:45000:heal")));
  }

  /** The seed chooses fsync=os, and the steps hit the term of the leader's last entry. */
  @Test
  void flippedTermDoesNotStopThePartition() throws InterruptedException {
    check(new Scenario(259, Set.of(), steps("corrupt:171:2000:recover,corrupt:279:2000:recover")));
  }

  /** A broker detects a flipped term, and all brokers lose power before it is repaired. */
  @Tag("faults")
  @Test
  void flippedTermLosesNoRecordAfterAPowerLoss() throws InterruptedException {
    check(
        new Scenario(
            102_321,
            EnumSet.complementOf(EnumSet.of(Feature.GROWTH)),
            steps(
                "power_loss:721:1089:overlap,leader_transfer:313:314:overlap,"
                    + "corrupt:256:1204:overlap,leader_transfer:142:59:heal,"
                    + "corrupt:482:1240:overlap,leader_transfer:113:726:heal,"
                    + "power_loss:256:6429:overlap,leader_transfer:863:232:heal,"
                    + "kill:781:4780:overlap,leader_transfer:693:1815:overlap")));
  }

  /** A new leader truncates its log while its first probe of broker 1 is held up. */
  @Test
  void replicationResumesAfterAProbeOverlapsInstallSnapshot() throws InterruptedException {
    check(
        new Scenario(
            1,
            Set.of(Feature.RETENTION),
            steps(
                "partition:3:600:overlap,leader_transfer:1:600:recover,"
                    + "partition:3:600:overlap,leader_transfer:2:900:recover")));
  }

  /**
   * All clocks are slow before a power loss and correct after it, which looks like a long downtime.
   */
  @Test
  void retryAfterAnApparentDowntimeIsNotStoredTwice() throws InterruptedException {
    String outage = "clock_skew:12:1500:overlap,power_loss:3:100:recover";
    check(new Scenario(6, Set.of(), steps(outage + "," + outage)));
  }

  /**
   * The slow broker follows two of the three bulk partitions, so it needs 16 MiB. They take half a
   * minute, which is much longer than any request timeout.
   */
  @Test
  void slowLinkCarriesEachEntryOnce() throws InterruptedException {
    long missing = 16 << 20;

    var result = check(new Scenario(1, Set.of(), steps("slow_link:3:60000:recover")));

    assertThat(result.slowLinkBytes()).isBetween(missing, missing * 12 / 10);
  }

  @Test
  void replaysExactly() throws InterruptedException {
    var scenario =
        new Scenario(
            1,
            EnumSet.allOf(Feature.class),
            steps("power_loss:0:2000:heal,rolling_restart:0:1000:heal"));

    assertThat(check(scenario).hash()).isEqualTo(check(scenario).hash());
    assertThat(scenario.toString())
        .endsWith("--steps power_loss:0:2000:heal,rolling_restart:0:1000:heal");
  }
}
