package io.millrace.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/**
 * Runs the scenarios in broker-server/kafka/compat against three brokers. Run install.sh there
 * first.
 */
@Tag("compat")
class KafkaCompatIT {

  private static final Path SUITE = Path.of("../kafka/compat");

  private static EmbeddedCluster cluster;

  @BeforeAll
  static void startCluster() throws IOException {
    cluster = EmbeddedCluster.builder().brokers(3).kafka().start();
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
        .map(match -> match.group(1));
  }

  @ParameterizedTest
  @MethodSource("scenarios")
  @Timeout(900)
  void passes(String scenario) throws Exception {
    var command =
        new ProcessBuilder(
            SUITE.resolve("run.sh").toString(), cluster.kafkaBootstrapServers(), scenario);
    Process process = command.redirectErrorStream(true).start();
    String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    assertThat(process.waitFor()).as(output).isZero();
  }
}
