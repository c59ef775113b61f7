package io.millrace.simulation;

import io.millrace.broker.common.Mark;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Stopwatch;
import io.millrace.tools.cli.Subcommand;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.fault.torture.report.Report;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.EnumMap;
import java.util.EnumSet;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Random;
import java.util.Set;
import java.util.stream.Stream;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code millrace simulate}. */
@Command(
    name = "simulate",
    description = {
      "Run a cluster with random faults in simulated time, and check its guarantees.",
      "A seed replays exactly. One seed tells its story. Exits with 1 if a guarantee was violated."
    })
public final class SimulateCommand extends Subcommand {

  /** The number of seeds after which a mark that was not reached is no longer bad luck. */
  private static final int SEEDS_FOR_ALL_MARKS = 2000;

  /** About one seed in a thousand reaches these. Each has a regression schedule that demands it. */
  private static final Set<Mark> TOO_RARE =
      EnumSet.of(Mark.STALLED_REPLICATOR, Mark.LATE_RETRY, Mark.IMPOSSIBLE_TERM);

  @Option(
      names = "--seed",
      paramLabel = "N",
      description = "The first or only seed. Default: random")
  private long seed = new Random().nextInt(1_000_000_000);

  @Option(names = "--seeds", paramLabel = "COUNT", description = "Run this many consecutive seeds.")
  private Integer seeds;

  @Option(
      names = "--duration",
      paramLabel = "TIME",
      description = "Run consecutive seeds for this much real time.")
  private Duration duration;

  @Option(
      names = "--features",
      paramLabel = "FEATURE",
      split = ",",
      arity = "0..1",
      description =
          "Any of ${COMPLETION-CANDIDATES}. Give no value for none. Default: chosen by the seed",
      completionCandidates = FeatureNames.class)
  private List<String> features;

  @Option(
      names = "--steps",
      paramLabel = "STEP",
      split = ",",
      arity = "0..1",
      description =
          "The faults, each like kill:2:1500:heal: a fault of torture, a number that picks the broker, the milliseconds"
              + " to wait, and then overlap (keep it), heal (end it) or recover (also wait for repairs). Default: chosen by the seed")
  private List<String> steps;

  @Option(
      names = "--aim",
      paramLabel = "MARK",
      split = ",",
      arity = "0..1",
      description =
          "The moments at which further faults strike: any of ${COMPLETION-CANDIDATES}. Give no value for none. Default: chosen by the seed, or none with --steps",
      completionCandidates = MarkNames.class)
  private List<String> aims;

  @Option(
      names = "--details",
      description = "Add the brokers' logs and the clients' operations to the story.")
  private boolean details;

  @Option(
      names = "--report",
      paramLabel = "FILE",
      description = "Write the timeline of the last seed as HTML.")
  private Path reportFile;

  // The totals so far.
  private final Map<Mark, Integer> reached = new EnumMap<>(Mark.class);
  private final Set<Mark> blackouts = EnumSet.noneOf(Mark.class);
  private int done;
  private double simulatedSeconds;
  private long faults;
  private long strikes;
  private long operations;
  private long hash;

  @Override
  protected void run() throws IOException, InterruptedException {
    if (seeds != null && seeds < 1) {
      throw new UsageException("--seeds must be 1 or more, but is %d", seeds);
    }
    Scenario scenario = scenarioOf(seed);
    if (reportFile != null) {
      Files.writeString(reportFile, ""); // Fails now rather than after the run.
    }
    int limit = seeds != null ? seeds : duration != null ? Integer.MAX_VALUE : 1;
    Simulator simulator = Simulator.load();
    Stopwatch elapsed = Stopwatch.start();
    Progress progress = progress();
    Report last;
    do {
      scenario = done == 0 ? scenario : scenarioOf(seed + done);
      last =
          add(
              simulator.run(
                  scenario, limit == 1 || details ? this::tell : Simulator.Listener.NONE));
      if (limit > 1 && progress.due()) {
        progress.show(
            "%s, %,.0f simulated seconds and %,d faults in %s",
            Formats.count(done, "seed"), simulatedSeconds, faults, elapsed);
      }
    } while (last.violations().isEmpty()
        && done < limit
        && (duration == null || !elapsed.hasElapsed(duration)));
    progress.clear();

    if (reportFile != null) {
      last.writeHtml(reportFile, scenario.toString());
    }
    printTotals(scenario, last, elapsed);
    if (!last.violations().isEmpty()) {
      throw new CommandException("a guarantee was violated; replay it with: %s", scenario);
    }
    List<Mark> missed =
        Stream.of(Mark.values())
            .filter(mark -> done >= SEEDS_FOR_ALL_MARKS && !isCovered(mark))
            .filter(mark -> !TOO_RARE.contains(mark))
            .toList();
    if (steps == null && features == null && aims == null && !missed.isEmpty()) {
      throw new CommandException("no seed covered %s, so that code is untested", missed);
    }
  }

  /** A healthy cluster reaches the journal's steps too. Only a power loss puts them to the test. */
  private boolean isCovered(Mark mark) {
    boolean isJournalStep = mark.name().startsWith("JOURNAL_");
    return isJournalStep ? blackouts.contains(mark) : reached.containsKey(mark);
  }

  private Scenario scenarioOf(long number) {
    Scenario chosen = Scenario.of(number);
    Set<Mark> defaultAims = steps == null ? chosen.aims() : Set.of();
    return new Scenario(
        number,
        features == null ? chosen.features() : parse(Feature.class, "--features", features),
        steps == null ? chosen.steps() : steps.stream().map(Scenario::parseStep).toList(),
        aims == null ? defaultAims : parse(Mark.class, "--aim", aims));
  }

  /**
   * Picocli would take a misspelled optional value for another argument, and not name the choices.
   */
  private static <E extends Enum<E>> Set<E> parse(
      Class<E> type, String option, List<String> names) {
    Set<E> values = EnumSet.noneOf(type);
    for (String name : names) {
      int ordinal = namesOf(type).indexOf(name.toLowerCase(Locale.ROOT).replace('-', '_'));
      if (ordinal < 0) {
        throw new UsageException(
            "%s has no value '%s'; use any of %s", option, name, namesOf(type));
      }
      values.add(type.getEnumConstants()[ordinal]);
    }
    return values;
  }

  private static List<String> namesOf(Class<? extends Enum<?>> type) {
    return Stream.of(type.getEnumConstants()).map(Scenario::nameOf).toList();
  }

  static final class FeatureNames implements Iterable<String> {
    @Override
    public Iterator<String> iterator() {
      return namesOf(Feature.class).iterator();
    }
  }

  static final class MarkNames implements Iterable<String> {
    @Override
    public Iterator<String> iterator() {
      return namesOf(Mark.class).iterator();
    }
  }

  private void tell(double seconds, String source, String text, boolean detail) {
    if (details || !detail) {
      progress().step("%8.3f  %-9s %s", seconds, source, text);
    }
  }

  private Report add(Simulator.Result result) {
    done++;
    simulatedSeconds += result.report().seconds();
    faults += result.report().faults().size();
    strikes += result.strikes();
    operations += result.report().operations().size();
    hash = 31 * hash + result.hash();
    result.reached().forEach((mark, count) -> reached.merge(mark, count, Integer::sum));
    blackouts.addAll(result.blackouts());
    return result.report();
  }

  private void printTotals(Scenario scenario, Report last, Stopwatch elapsed) {
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("firstSeed", String.valueOf(seed));
    fields.put("seeds", done);
    fields.put("simulatedMillis", Math.round(simulatedSeconds * 1000));
    fields.put("elapsedMillis", elapsed.nanos() / 1_000_000);
    fields.put("faults", faults);
    fields.put("aimedFaults", strikes);
    fields.put("operations", operations);
    fields.put(
        "marks",
        reached.keySet().stream()
            .map(mark -> Scenario.nameOf(mark) + " " + reached.get(mark))
            .toList());
    fields.put("hash", "%016x".formatted(hash));
    fields.put("replayLast", scenario.toString());
    fields.put("violations", last.violations());
    fields.put("passed", last.violations().isEmpty());
    output().fields(fields);
  }
}
