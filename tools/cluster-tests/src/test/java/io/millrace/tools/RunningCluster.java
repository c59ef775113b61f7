package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.google.gson.JsonElement;
import com.google.gson.JsonParser;
import io.millrace.tools.cli.ExitCodes;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.AfterAllCallback;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Broker processes for one test class, controlled through the CLI. Register it as a static
 * extension. The brokers' logs are printed when a command fails.
 */
public final class RunningCluster implements BeforeAllCallback, AfterAllCallback {
  static final int BROKERS = 3;
  private static final int LOG_LINES = 40;

  private final int brokers;
  private final List<String> options;
  private Path home;
  private TestTerminal terminal;
  private int basePort;

  /** Use one broker unless the test needs replication; it starts much faster. */
  public RunningCluster(int brokers, String... options) {
    this.options = List.of(options);
    this.brokers = brokers;
  }

  @Override
  public void beforeAll(ExtensionContext context) throws IOException {
    home = Files.createTempDirectory("millrace-cli");
    terminal = new TestTerminal(home);
    basePort = FreePorts.find(BROKERS);
    Stream<String> up =
        Stream.of(
            "cluster",
            "up",
            "--brokers=" + brokers,
            "--base-port",
            Integer.toString(basePort),
            "--timeout=3m",
            "--heap",
            "256m",
            "--java-option",
            "-XX:TieredStopAtLevel=1",
            "--java-option",
            "-ea:io.millrace...");
    succeed(Stream.concat(up, options.stream()).toArray(String[]::new));
  }

  public Path home() {
    return home;
  }

  public int basePort() {
    return basePort;
  }

  public TestTerminal terminal() {
    return terminal;
  }

  TestTerminal.Finished run(String... args) {
    return terminal.run(args);
  }

  /** Runs a command that must succeed. */
  public TestTerminal.Finished succeed(String... args) {
    return succeeded(terminal.run(args), args);
  }

  public TestTerminal.Finished succeedWith(String input, String... args) {
    return succeeded(terminal.runWith(input, args), args);
  }

  private TestTerminal.Finished succeeded(TestTerminal.Finished finished, String... args) {
    if (finished.exitCode() != ExitCodes.OK) {
      printLogs();
    }
    assertThat(finished.exitCode())
        .as("millrace %s\n%s%s", String.join(" ", args), finished.out(), finished.err())
        .isEqualTo(ExitCodes.OK);
    return finished;
  }

  /** Runs a command that must fail at run time, with one error line, and returns that line. */
  String fail(String... args) {
    return failed(terminal.run(args), args);
  }

  String failWith(String input, String... args) {
    return failed(terminal.runWith(input, args), args);
  }

  private static String failed(TestTerminal.Finished finished, String... args) {
    assertThat(finished.exitCode())
        .as("millrace %s\n%s%s", String.join(" ", args), finished.out(), finished.err())
        .isEqualTo(ExitCodes.FAILED);
    List<String> lines =
        finished.errorLines().stream().filter(line -> line.startsWith("millrace: ")).toList();
    assertThat(lines).as(finished.err()).hasSize(1);
    assertThat(finished.err()).doesNotContain("\tat ");
    return lines.get(0);
  }

  /** Waits until cluster status succeeds. */
  public void awaitHealthy() {
    await()
        .untilAsserted(
            () -> {
              TestTerminal.Finished status = terminal.run("cluster", "status");
              assertThat(status.exitCode()).as(status.out() + status.err()).isZero();
            });
  }

  JsonElement json(String... args) {
    return JsonParser.parseString(succeed(args).out());
  }

  private void printLogs() {
    for (int broker = 1; broker <= BROKERS; broker++) {
      Path log = home.resolve("broker-" + broker).resolve("log").resolve("broker.log");
      if (Files.exists(log)) {
        try {
          List<String> lines = Files.readAllLines(log);
          System.err.println("--- " + log);
          lines
              .subList(Math.max(0, lines.size() - LOG_LINES), lines.size())
              .forEach(System.err::println);
        } catch (IOException e) {
          throw new UncheckedIOException(e);
        }
      }
    }
  }

  @Override
  public void afterAll(ExtensionContext context) throws IOException {
    terminal.run("cluster", "down", "--timeout=3m");
    try (Stream<Path> paths = Files.walk(home)) {
      for (Path path : paths.sorted(Comparator.reverseOrder()).toList()) {
        Files.delete(path);
      }
    }
  }
}
