package io.millrace.cluster.torture;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.admin.FsyncPolicy;
import io.millrace.tools.fault.torture.Torture;
import io.millrace.tools.fault.torture.cluster.Fault;
import io.millrace.tools.fault.torture.cluster.Setup;
import io.millrace.tools.fault.torture.cluster.Step;
import io.millrace.tools.fault.torture.cluster.Step.Then;
import io.millrace.tools.fault.torture.report.Report;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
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
 *
 * <p>The long runs belong to the fault tier, but have the tag {@code torture}, so that they run
 * after the other tests and not beside them. Their checker requires steady progress, which a
 * cluster cannot make while other clusters take most of the processor.
 */
class TortureIT {

  private static final int RECORDS_PER_SECOND = 100;
  private static final Setup PLAIN = new Setup(2, FsyncPolicy.ALWAYS, false, false, false);

  /** Takes about a minute. The seed is fixed, so that every build tests the same schedule. */
  @Property(tries = 1, seed = "1", edgeCases = EdgeCasesMode.NONE, shrinking = ShrinkingMode.OFF)
  void survivesEveryFault(@ForAll("everyFault") List<Step> schedule) throws Exception {
    assertSurvives(3, PLAIN, schedule);
  }

  @Tag("torture")
  @Property(tries = 1, seed = "2", edgeCases = EdgeCasesMode.NONE, shrinking = ShrinkingMode.OFF)
  void secureClusterWithoutFsyncSurvivesEveryFault(@ForAll("everyFault") List<Step> schedule)
      throws Exception {
    assertSurvives(3, new Setup(2, FsyncPolicy.OS, true, false, true), schedule);
  }

  /** Transactions of native and Kafka clients, while leaders change and responses get lost. */
  @Tag("torture")
  @Example
  void transactionsAreAtomic() throws Exception {
    assertSurvives(
        3,
        new Setup(4, FsyncPolicy.ALWAYS, false, false, true),
        List.of(
            new Step(Fault.CLIENT_RESET, 0, 8000, Then.HEAL),
            new Step(Fault.KILL, 0, 5000, Then.RECOVER),
            new Step(Fault.PARTITION, 1, 5000, Then.RECOVER),
            new Step(Fault.KILL, 2, 5000, Then.RECOVER),
            new Step(Fault.LEADER_TRANSFER, 0, 8000, Then.RECOVER)));
  }

  /** A generator that no longer gets past validation would pass every other check. */
  @Tag("torture")
  @Example
  void greedyClientIsServedAndDoesNoHarm() throws Exception {
    var step = new Step(Fault.CLIENT_DELAY, 0, 45_000, Then.RECOVER);
    Path run =
        assertSurvives(3, new Setup(3, FsyncPolicy.ALWAYS, false, true, false), List.of(step));

    try (Stream<String> history = Files.lines(run.resolve("history.tsv"))) {
      Stream<String> accepted =
          history
              .filter(line -> line.contains("\tOK\tgreedy "))
              .map(line -> line.split("\t", -1)[3]);
      assertThat(accepted.distinct()).hasSizeGreaterThan(10);
    }
  }

  /**
   * One new schedule and setup for the real clients. The simulation tries many, and shrinks them.
   */
  @Tag("torture")
  @Property(tries = 1, edgeCases = EdgeCasesMode.NONE, shrinking = ShrinkingMode.OFF)
  void survivesAnySchedule(@ForAll("schedules") List<Step> schedule, @ForAll long setup)
      throws Exception {
    assertSurvives(setup % 2 == 0 ? 3 : 5, Setup.random(setup), schedule);
  }

  @Tag("torture")
  @Example
  void reportsUnexpectedExceptions() throws Exception {
    var unsupported = new Step(Fault.PAUSE, 0, 1000, Then.RECOVER);
    try (var cluster = new TortureTarget(3, PLAIN, newDirectory())) {
      Report report =
          Torture.run(cluster, List.of(unsupported).iterator(), PLAIN, RECORDS_PER_SECOND);

      assertThat(report.violations())
          .singleElement()
          .asString()
          .contains("PAUSE needs broker processes", "TortureTarget.inject");
    }
  }

  /**
   * Retention overtakes broker 2, and a full disk prolongs its resync. The leader keeps sending
   * InstallSnapshot, and the partition drops one request without breaking the connection.
   */
  @Tag("torture")
  @Example
  void followerCatchesUpAfterALostInstallSnapshot() throws Exception {
    assertSurvives(
        3,
        PLAIN,
        List.of(
            new Step(Fault.KILL, 1, 15_000, Then.HEAL),
            new Step(Fault.FULL_DISK, 1, 6000, Then.OVERLAP),
            new Step(Fault.PARTITION, 1, 1500, Then.RECOVER)));
  }

  /** Broker 3 restarts alone, so it rejects the login that ends its fault until the others run. */
  @Tag("torture")
  @Example
  void endsTheFaultOfABrokerThatCannotCheckLogins() throws Exception {
    assertSurvives(
        3,
        new Setup(5, FsyncPolicy.ALWAYS, true, false, false),
        List.of(
            new Step(Fault.KILL, 0, 500, Then.OVERLAP),
            new Step(Fault.KILL, 0, 500, Then.OVERLAP),
            new Step(Fault.ROLLING_RESTART, 0, 500, Then.OVERLAP),
            new Step(Fault.PARTITION, 0, 500, Then.RECOVER)));
  }

  @Provide
  Arbitrary<List<Step>> everyFault() {
    return steps(2).list().uniqueElements(Step::fault).ofSize(TortureTarget.FAULTS.size());
  }

  @Provide
  Arbitrary<List<Step>> schedules() {
    return steps(6)
        .list()
        .ofMinSize(1)
        .ofMaxSize(10)
        .withSizeDistribution(RandomDistribution.uniform());
  }

  private static Arbitrary<Step> steps(int maxSeconds) {
    return Combinators.combine(
            Arbitraries.of(TortureTarget.FAULTS),
            Arbitraries.integers().between(0, 999),
            Arbitraries.integers().between(1, maxSeconds).map(seconds -> seconds * 1000),
            Arbitraries.of(Then.class))
        .as(Step::new);
  }

  private static Path newDirectory() throws IOException {
    Path parent = Files.createDirectories(Path.of("target", "torture").toAbsolutePath());
    return Files.createTempDirectory(parent, "run-");
  }

  /** Returns the directory with the run's report and history. */
  static Path assertSurvives(int brokers, Setup setup, List<Step> schedule) throws Exception {
    Path directory = newDirectory();
    try (var cluster = new TortureTarget(brokers, setup, directory)) {
      Report report = Torture.run(cluster, schedule.iterator(), setup, RECORDS_PER_SECOND);

      report.writeHtml(
          directory.resolve("report.html"), setup + ", " + brokers + " brokers, " + schedule);
      report.writeHistory(directory.resolve("history.tsv"));
      assertThat(cluster.fatalErrors()).as("fatal errors; see %s", directory).isEmpty();
      assertThat(report.violations()).as("violations; see %s", directory).isEmpty();
    }
    return directory;
  }
}
