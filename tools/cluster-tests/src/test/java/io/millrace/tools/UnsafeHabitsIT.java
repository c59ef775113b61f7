package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.MillraceClient;
import io.millrace.client.producer.ProducerConfig;
import io.millrace.client.producer.ProducerRecord;
import io.millrace.client.serialization.Serdes;
import io.millrace.embedded.ClusterFixture;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** What users do by habit or by mistake must work, or be named. */
class UnsafeHabitsIT {
  @TempDir private static Path directory;
  private static ClusterFixture cluster;

  @BeforeAll
  static void start() throws IOException {
    cluster = ClusterFixture.builder().brokers(1).topic("orders", 1).start();
  }

  @AfterAll
  static void stop() throws IOException {
    cluster.close();
  }

  private static TestTerminal.Finished run(String line) {
    return new TestTerminal(directory)
        .with("MILLRACE_BOOTSTRAP", cluster.bootstrapServers())
        .run(line.split(" "));
  }

  @Test
  void misspelledProfileDoesNotFallBackToAnotherCluster() throws IOException {
    Path profile = Files.writeString(directory.resolve("staging"), "bootstrap.server=127.0.0.1:1");
    var result = run("topic delete orders --force --credentials " + profile);
    assertThat(result.exitCode()).isNotZero();
    assertThat(result.err()).contains("[bootstrap.server]");
    assertThat(run("topic list").out()).contains("orders");
  }

  @Test
  void aclsAndPasswordsAreSaidToHaveNoEffectWithoutLogins() throws IOException {
    Path login =
        Files.writeString(
            Files.createTempFile(directory, "login", null), "auth.user=ann\nauth.password=secret");
    assertThat(run("acl list --quiet").err()).containsOnlyOnce("auth.enabled=false");
    assertThat(run("topic list --credentials " + login).err())
        .containsOnlyOnce("auth.enabled=false");
    assertThat(run("topic list").err()).isEmpty();
  }

  /** Sends a record to the topic in its second argument, and returns without closing anything. */
  static final class Forgetful {
    public static void main(String[] args) {
      var config = ProducerConfig.builder().linger(Duration.ofSeconds(20)).build();
      MillraceClient.connect(args[0])
          .awaitConnected(Duration.ofMinutes(1))
          .producer(config, Serdes.string(), Serdes.string())
          .send(ProducerRecord.of(args[1], "last words"));
    }
  }

  @Test
  void exitDeliversTheRecordsOfAnOpenClientOrReportsThem() throws Exception {
    assertThat(errorsOfForgetful("orders")).doesNotContain("may be lost");
    assertThat(run("consume orders").out()).isEqualTo("last words\n");
    assertThat(errorsOfForgetful("missing")).contains("[missing]", "may be lost");
  }

  private static String errorsOfForgetful(String topic) throws Exception {
    String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
    Process process =
        new ProcessBuilder(
                java,
                "-cp",
                System.getProperty("java.class.path"),
                Forgetful.class.getName(),
                cluster.bootstrapServers(),
                topic)
            .redirectErrorStream(true)
            .start();
    String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    assertThat(process.waitFor()).as(output).isZero();
    return output;
  }
}
