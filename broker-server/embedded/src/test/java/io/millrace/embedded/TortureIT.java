package io.millrace.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.tools.fault.torture.Fault;
import io.millrace.tools.fault.torture.Report;
import io.millrace.tools.fault.torture.Step;
import io.millrace.tools.fault.torture.Step.Then;
import io.millrace.tools.fault.torture.Torture;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import net.jqwik.api.Arbitraries;
import net.jqwik.api.Arbitrary;
import net.jqwik.api.Combinators;
import net.jqwik.api.EdgeCasesMode;
import net.jqwik.api.Example;
import net.jqwik.api.ForAll;
import net.jqwik.api.Property;
import net.jqwik.api.Provide;
import net.jqwik.api.RandomDistribution;
import net.jqwik.api.ShrinkingMode;
import net.jqwik.api.Tag;

/**
 * Runs the workloads and the checker of {@code millrace torture} under generated fault schedules.
 * Each run leaves its report and history in {@code target/torture}.
 */
class TortureIT {

  private static final int RECORDS_PER_SECOND = 100;

  /** Takes about a minute. The seed is fixed, so that every build tests the same schedule. */
  @Property(tries = 1, seed = "1", edgeCases = EdgeCasesMode.NONE, shrinking = ShrinkingMode.OFF)
  void survivesEveryFault(@ForAll("everyFault") List<Step> schedule) throws Exception {
    assertSurvives(3, schedule);
  }

  @Tag("faults")
  @Property(tries = 5, edgeCases = EdgeCasesMode.NONE)
  void threeBrokersSurviveAnySchedule(@ForAll("schedules") List<Step> schedule) throws Exception {
    assertSurvives(3, schedule);
  }

  @Tag("faults")
  @Property(tries = 3, edgeCases = EdgeCasesMode.NONE)
  void fiveBrokersSurviveAnySchedule(@ForAll("schedules") List<Step> schedule) throws Exception {
    assertSurvives(5, schedule);
  }

  @Tag("faults")
  @Example
  void reportsUnexpectedExceptions() throws Exception {
    var unsupported = new Step(Fault.PAUSE, 0, 1000, Then.RECOVER);
    try (var cluster = new SimulatedCluster(3, 1)) {
      Report report = Torture.run(cluster, List.of(unsupported).iterator(), 1, RECORDS_PER_SECOND);

      assertThat(report.violations())
          .singleElement()
          .asString()
          .contains("PAUSE needs broker processes", "SimulatedCluster.inject");
    }
  }

  /**
   * Retention overtakes broker 2, and a full disk prolongs its resync. The leader keeps sending
   * InstallSnapshot, and the partition drops one request without breaking the connection.
   */
  @Tag("faults")
  @Example
  void followerCatchesUpAfterALostInstallSnapshot() throws Exception {
    assertSurvives(
        3,
        List.of(
            new Step(Fault.KILL, 1, 15_000, Then.HEAL),
            new Step(Fault.FULL_DISK, 1, 6000, Then.OVERLAP),
            new Step(Fault.PARTITION, 1, 1500, Then.RECOVER)));
  }

  @Provide
  Arbitrary<List<Step>> everyFault() {
    return steps(3).list().uniqueElements(Step::fault).ofSize(SimulatedCluster.FAULTS.size());
  }

  @Provide
  Arbitrary<List<Step>> schedules() {
    return steps(6)
        .list()
        .ofMinSize(1)
        .ofMaxSize(20)
        .withSizeDistribution(RandomDistribution.uniform());
  }

  /** Shrinks towards short faults that do not overlap. */
  private static Arbitrary<Step> steps(int maxSeconds) {
    return Combinators.combine(
            Arbitraries.of(SimulatedCluster.FAULTS),
            Arbitraries.integers().between(0, 999),
            Arbitraries.integers().between(1, maxSeconds).map(seconds -> seconds * 1000),
            Arbitraries.of(Then.class))
        .as(Step::new);
  }

  static void assertSurvives(int brokers, List<Step> schedule) throws Exception {
    long seed = schedule.toString().hashCode();
    try (var cluster = new SimulatedCluster(brokers, seed)) {
      Report report = Torture.run(cluster, schedule.iterator(), seed, RECORDS_PER_SECOND);

      Path directory =
          Files.createTempDirectory(Files.createDirectories(Path.of("target", "torture")), "run-");
      report.writeHtml(directory.resolve("report.html"), brokers + " brokers, " + schedule);
      report.writeHistory(directory.resolve("history.tsv"));
      assertThat(cluster.fatalErrors()).as("fatal errors; see %s", directory).isEmpty();
      assertThat(report.violations()).as("violations; see %s", directory).isEmpty();
    }
  }
}
