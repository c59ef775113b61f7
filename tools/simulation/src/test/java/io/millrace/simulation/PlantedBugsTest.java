package io.millrace.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Scores the simulation by the planted bugs that it catches; see docs/contributing/testing.md. */
class PlantedBugsTest {

  /** A regular expression for the names of the bugs to score. */
  private static final String SELECTION = "millrace.plantedBugs";

  private static final int SEEDS = Integer.getInteger("millrace.plantedBugSeeds", 200);

  @TempDir Path directory;

  static List<PlantedBug> catalogue() throws IOException {
    List<PlantedBug> bugs = new ArrayList<>(PlantedBug.in(PlantedBug.EXERCISES));
    bugs.addAll(PlantedBug.in(Path.of("planted-bugs")));
    return bugs;
  }

  @ParameterizedTest
  @MethodSource("catalogue")
  void patchApplies(PlantedBug bug) throws IOException {
    assertThat(bug.applyIn(directory)).content().contains("BUG");
  }

  @Test
  @Timeout(value = 12, unit = TimeUnit.HOURS)
  @EnabledIfSystemProperty(named = SELECTION, matches = ".+")
  void defaultSeedsCatchNineOfTen() throws Exception {
    var isSelected = Pattern.compile(System.getProperty(SELECTION)).asPredicate();
    List<Callable<Boolean>> runs =
        catalogue().stream()
            .filter(bug -> isSelected.test(bug.toString()))
            .<Callable<Boolean>>map(bug -> () -> isCaught(bug))
            .toList();
    int caught = 0;
    ExecutorService pool = Executors.newFixedThreadPool(Runtime.getRuntime().availableProcessors());
    try {
      for (Future<Boolean> run : pool.invokeAll(runs)) {
        caught += run.get() ? 1 : 0;
      }
    } finally {
      pool.shutdownNow();
    }
    System.out.printf("%d seeds catch %d of %d bugs%n", SEEDS, caught, runs.size());
    assertThat(10 * caught).isPositive().isGreaterThanOrEqualTo(9 * runs.size());
  }

  private boolean isCaught(PlantedBug bug) throws IOException, InterruptedException {
    Optional<String> violation = bug.firstViolation("--seeds " + SEEDS, directory);
    System.out.printf("%-40s %s%n", bug, violation.orElse("SURVIVES"));
    return violation.isPresent();
  }
}
