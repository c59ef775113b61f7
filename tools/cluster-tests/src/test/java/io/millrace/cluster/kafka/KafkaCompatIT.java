package io.millrace.cluster.kafka;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.io.PrintWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Runs the scenarios in broker-server/kafka/compat against three brokers. Run install.sh there
 * first. {@code -Dmillrace.scenarios=REGEX} selects some of them.
 */
@Tag("compat")
class KafkaCompatIT {

  private static final Path SUITE = Path.of("../../broker-server/kafka/compat");

  /** What {@code control_broker} in run.sh prints. */
  private static final Pattern BROKER_REQUEST = Pattern.compile("(kill|start) broker (\\d)$");

  private static ClusterFixture cluster;

  @BeforeAll
  static void startCluster() throws IOException {
    cluster = ClusterFixture.builder().brokers(3).kafka().start();
  }

  @AfterAll
  static void stopCluster() throws IOException {
    cluster.close();
  }

  static Stream<String> scenarios() throws IOException {
    String script = Files.readString(SUITE.resolve("scenarios.sh"));
    return Pattern.compile("(?m)^scenario_(\\w+)")
        .matcher(script)
        .results()
        .map(match -> match.group(1))
        .filter(name -> name.matches(System.getProperty("millrace.scenarios", ".*")));
  }

  @ParameterizedTest
  @MethodSource("scenarios")
  void passes(String scenario) throws Exception {
    var command =
        new ProcessBuilder(
            SUITE.resolve("run.sh").toString(), cluster.kafkaBootstrapServers(), scenario);
    command.environment().put("CONTROL_BROKERS", "true");
    Process process = command.redirectErrorStream(true).start();
    var output = new StringBuilder();
    try (var lines = process.inputReader();
        var replies = new PrintWriter(process.outputWriter(), true)) {
      for (String line = lines.readLine(); line != null; line = lines.readLine()) {
        output.append(line).append('\n');
        Matcher request = BROKER_REQUEST.matcher(line);
        if (request.find()) {
          control(request.group(1), Integer.parseInt(request.group(2)));
          replies.println("done");
        }
      }
    }
    assertThat(process.waitFor()).as("%s", output).isZero();
    assertThat(cluster.fatalErrors()).isEmpty();
  }

  private static void control(String action, int broker) throws IOException {
    if (action.equals("kill")) {
      cluster.kill(broker);
    } else {
      cluster.start(broker);
    }
  }

  /** A scenario that fails may leave a broker down. */
  @AfterEach
  void restartBrokers() throws IOException {
    for (int broker : cluster.ids()) {
      if (!cluster.isRunning(broker)) {
        cluster.start(broker);
      }
    }
  }
}
