package io.millrace.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Checks the patches in docs/exercises against the simulations that its table names. */
class ExercisesTest {

  private static final Pattern ROW = Pattern.compile("\\((\\S+\\.patch)\\).*`(--.+)`");

  record Exercise(String patch, String options) {}

  @TempDir Path directory;

  static List<Exercise> exercises() throws IOException {
    List<Exercise> exercises =
        ROW.matcher(Files.readString(PlantedBug.EXERCISES.resolve("README.md")))
            .results()
            .map(row -> new Exercise(row.group(1), row.group(2)))
            .toList();
    assertThat(PlantedBug.in(PlantedBug.EXERCISES)).hasSameSizeAs(exercises);
    return exercises;
  }

  @Tag("faults")
  @ParameterizedTest
  @MethodSource("exercises")
  void bugIsCaught(Exercise exercise) throws Exception {
    var bug = new PlantedBug(PlantedBug.EXERCISES.resolve(exercise.patch()));

    assertThat(bug.firstViolation("--seeds 50 " + exercise.options(), directory)).isPresent();
  }
}
