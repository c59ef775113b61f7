package io.millrace.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.tools.MillraceCommand;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.tools.ToolProvider;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** Checks the patches in docs/exercises against the simulations that its table names. */
class ExercisesTest {

  private static final Path ROOT = Path.of("../..");
  private static final Path EXERCISES = ROOT.resolve("docs/exercises");
  private static final Pattern ROW = Pattern.compile("\\((\\S+\\.patch)\\).*`(--.+)`");
  private static final String CLASS_PATH = System.getProperty("java.class.path");

  record Exercise(String patch, String options) {}

  @TempDir Path directory;

  static List<Exercise> exercises() throws IOException {
    List<Exercise> exercises =
        ROW.matcher(Files.readString(EXERCISES.resolve("README.md")))
            .results()
            .map(row -> new Exercise(row.group(1), row.group(2)))
            .toList();
    try (Stream<Path> files = Files.list(EXERCISES)) {
      assertThat(files.filter(file -> file.toString().endsWith(".patch")).toList())
          .hasSameSizeAs(exercises);
    }
    return exercises;
  }

  @ParameterizedTest
  @MethodSource("exercises")
  void patchApplies(Exercise exercise) throws IOException {
    assertThat(apply(exercise)).content().contains("BUG");
  }

  /**
   * Runs the simulation in a new JVM, with the broken class ahead of the real one on the class
   * path.
   */
  @Tag("faults")
  @ParameterizedTest
  @MethodSource("exercises")
  void bugIsCaught(Exercise exercise) throws Exception {
    String[] javac = {
      "-proc:none", "-cp", CLASS_PATH, "-d", directory.toString(), apply(exercise).toString()
    };
    assertThat(ToolProvider.getSystemJavaCompiler().run(null, null, null, javac)).isZero();
    Path output = directory.resolve("output");

    List<String> command =
        new ArrayList<>(
            List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1",
                "-cp",
                directory + File.pathSeparator + CLASS_PATH,
                MillraceCommand.class.getName()));
    command.addAll(List.of(("simulate --seed 1 --seeds 50 " + exercise.options()).split(" ")));
    Process test =
        new ProcessBuilder(command)
            .redirectErrorStream(true)
            .redirectOutput(output.toFile())
            .start();
    try {
      assertThat(test.waitFor()).isOne();
      assertThat(output).content().contains("a guarantee was violated");
      Files.readAllLines(output).stream()
          .filter(line -> line.contains("replay it with"))
          .forEach(line -> System.out.println(exercise.patch() + ": " + line));
    } finally {
      test.destroyForcibly();
    }
  }

  /** Writes a patched copy of a source file. Each patch has one hunk, which may have moved. */
  private Path apply(Exercise exercise) throws IOException {
    List<String> patch = Files.readAllLines(EXERCISES.resolve(exercise.patch()));
    Path source = ROOT.resolve(patch.get(1).substring("+++ b/".length()));
    List<String> hunk = patch.subList(3, patch.size());
    String before = without("+", hunk);
    String text = Files.readString(source);
    assertThat(text).as(exercise.patch()).containsOnlyOnce(before);
    return Files.writeString(
        directory.resolve(source.getFileName()), text.replace(before, without("-", hunk)));
  }

  private static String without(String marker, List<String> hunk) {
    return hunk.stream()
        .filter(line -> !line.startsWith(marker))
        .map(line -> line.isEmpty() ? line : line.substring(1))
        .collect(Collectors.joining("\n"));
  }
}
