package io.millrace.simulation;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonObject;
import com.google.gson.JsonParser;
import io.millrace.tools.MillraceCommand;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import javax.tools.ToolProvider;

/** A patch that disables one safety rule. It has one hunk, which may have moved. */
record PlantedBug(Path patch) {

  private static final Path ROOT = Path.of("../..");
  private static final String CLASS_PATH = System.getProperty("java.class.path");

  static final Path EXERCISES = ROOT.resolve("docs/exercises");

  static List<PlantedBug> in(Path directory) throws IOException {
    try (Stream<Path> files = Files.list(directory)) {
      return files
          .filter(file -> file.toString().endsWith(".patch"))
          .sorted()
          .map(PlantedBug::new)
          .toList();
    }
  }

  /** Writes a patched copy of the source file into a directory. */
  Path applyIn(Path directory) throws IOException {
    List<String> lines = Files.readAllLines(patch);
    Path source = ROOT.resolve(lines.get(1).substring("+++ b/".length()));
    List<String> hunk = lines.subList(3, lines.size());
    String before = without("+", hunk);
    String text = Files.readString(source);
    assertThat(text).as("%s", this).containsOnlyOnce(before);
    return Files.writeString(
        directory.resolve(source.getFileName()), text.replace(before, without("-", hunk)));
  }

  private static String without(String marker, List<String> hunk) {
    return hunk.stream()
        .filter(line -> !line.startsWith(marker))
        .map(line -> line.isEmpty() ? line : line.substring(1))
        .collect(Collectors.joining("\n"));
  }

  /**
   * Runs the simulation from seed 1 in a new JVM, with the broken class ahead of the real one.
   *
   * @return the first seed that fails, and its violation; or empty if all pass
   */
  Optional<String> firstViolation(String options, Path scratch)
      throws IOException, InterruptedException {
    Path directory = Files.createDirectory(scratch.resolve(toString()));
    String[] javac = {
      "-proc:none", "-cp", CLASS_PATH, "-d", directory.toString(), applyIn(directory).toString()
    };
    assertThat(ToolProvider.getSystemJavaCompiler().run(null, null, null, javac)).isZero();

    List<String> command =
        new ArrayList<>(
            List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1",
                "-XX:+UseSerialGC",
                "-cp",
                directory + File.pathSeparator + CLASS_PATH,
                MillraceCommand.class.getName()));
    command.addAll(List.of(("simulate --output json --seed 1 " + options).split(" ")));
    Path output = directory.resolve("output");
    Path errors = directory.resolve("errors");
    Process process =
        new ProcessBuilder(command)
            .redirectOutput(output.toFile())
            .redirectError(errors.toFile())
            .start();
    try {
      if (process.waitFor() == 0) {
        return Optional.empty();
      }
    } finally {
      process.destroyForcibly();
    }
    assertThat(errors).content().contains("a guarantee was violated");
    JsonObject result = JsonParser.parseString(Files.readString(output)).getAsJsonObject();
    return Optional.of(
        "seed %s: %s"
            .formatted(
                result.get("seeds"), result.getAsJsonArray("violations").get(0).getAsString()));
  }

  @Override
  public String toString() {
    return patch.getFileName().toString().replace(".patch", "");
  }
}
