package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.local.LocalCluster;
import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Runs commands as separate processes, to test signals and output errors. */
class ExitCodesIT {
  @TempDir private static Path directory;
  @RegisterExtension private static final RunningCluster cluster = new RunningCluster(1);

  private static Process start(File out, File err, String... args) throws IOException {
    var command =
        new ArrayList<>(
            List.of(
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-cp",
                System.getProperty("java.class.path"),
                MillraceCommand.class.getName()));
    command.addAll(List.of(args));
    var builder = new ProcessBuilder(command).redirectOutput(out).redirectError(err);
    builder.environment().put("MILLRACE_HOME", cluster.home().toString());
    builder.environment().put("LC_ALL", "C");
    return builder.start();
  }

  private static int code(Process process) throws InterruptedException {
    process.waitFor();
    return process.exitValue();
  }

  private static List<String> errors(Path err) throws IOException {
    return Files.readAllLines(err).stream().filter(line -> line.startsWith("millrace: ")).toList();
  }

  @Test
  void signalStopsProduceThatWaitsForInput() throws Exception {
    cluster.succeed("topic", "create", "waits", "--partitions", "1");
    Path err = directory.resolve("produce.err");
    Process produce =
        start(directory.resolve("produce.out").toFile(), err.toFile(), "produce", "waits");
    try {
      produce.getOutputStream().write("one\ntwo\nha".getBytes());
      produce.getOutputStream().flush();
      await().until(() -> cluster.run("consume", "waits").out().equals("one\ntwo\n"));

      // Process.destroy() would also close the input.
      produce.toHandle().destroy();

      assertThat(code(produce)).isEqualTo(ExitCodes.SIGNAL);
    } finally {
      produce.destroyForcibly();
    }
    assertThat(errors(err))
        .containsExactly("millrace: stopped by a signal after line 2; later lines were not sent");
    assertThat(cluster.succeed("consume", "waits").out()).isEqualTo("one\ntwo\n");
  }

  @Test
  @EnabledOnOs(OS.LINUX)
  @Tag("faults")
  void unwrittenOutputIsNotCommitted() throws Exception {
    cluster.succeed("topic", "create", "full", "--partitions", "1");
    cluster.succeedWith("one\ntwo\n", "produce", "full");
    Path err = directory.resolve("consume.err");
    File full = new File("/dev/full");

    assertThat(code(start(full, err.toFile(), "consume", "full"))).isEqualTo(ExitCodes.FAILED);
    assertThat(errors(err))
        .containsExactly("millrace: standard output cannot be written: No space left on device");

    String[] inGroup = {"consume", "full", "--group", "g", "--count", "2"};
    assertThat(code(start(full, err.toFile(), inGroup))).isEqualTo(ExitCodes.FAILED);
    assertThat(errors(err)).hasSize(1);
    assertThat(cluster.succeed(inGroup).out()).isEqualTo("one\ntwo\n");
  }

  @Test
  @Tag("faults")
  void consumeFailsIfItsTimeoutEndsWhileTheBrokerIsPaused() throws Exception {
    cluster.succeed("topic", "create", "paused", "--partitions", "1");
    cluster.succeed("queue", "create", "jobs", "--topic", "paused");
    cluster.succeedWith("one\n", "produce", "paused");
    var broker = LocalCluster.open(new ClusterHome(cluster.home())).broker(1);
    for (String mode : List.of("--follow", "--group=readers", "--queue=jobs")) {
      File out = directory.resolve(mode + ".out").toFile();
      Path err = directory.resolve(mode + ".err");
      Process consume = start(out, err.toFile(), "consume", "paused", mode, "--timeout=5s");
      try {
        await().until(() -> Files.readAllLines(out.toPath()).contains("one"));
        broker.pause();
        assertThat(code(consume)).as(mode).isEqualTo(ExitCodes.FAILED);
        assertThat(errors(err)).singleElement().asString().contains("during an outage");
      } finally {
        consume.destroyForcibly();
        broker.resume();
      }
    }
  }

  @Test
  void outputIsUtf8InTheCLocale() throws Exception {
    cluster.succeed("topic", "create", "locale");
    cluster.succeedWith("grün\n", "produce", "locale");
    Path out = directory.resolve("locale.out");

    assertThat(
            code(
                start(
                    out.toFile(),
                    directory.resolve("locale.err").toFile(),
                    "consume",
                    "locale",
                    "--format=json")))
        .isZero();
    assertThat(Files.readString(out)).contains("grün");
  }
}
