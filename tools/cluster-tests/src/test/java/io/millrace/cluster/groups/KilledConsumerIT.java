package io.millrace.cluster.groups;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.client.consumer.AckMode;
import io.millrace.client.consumer.Subscription;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Kills a consumer process with SIGKILL. */
@Tag("faults")
class KilledConsumerIT extends ConsumerTestBase {

  private Process start(AckMode mode, int commitIntervalMillis, int hangsAt) throws IOException {
    return new ProcessBuilder(
            Path.of(System.getProperty("java.home"), "bin", "java").toString(),
            "-Xmx128m",
            "-cp",
            System.getProperty("java.class.path"),
            ConsumerProcess.class.getName(),
            String.join(",", cluster.bootstrap()),
            topic,
            group,
            mode.name(),
            Integer.toString(commitIntervalMillis),
            Integer.toString(hangsAt))
        .redirectError(ProcessBuilder.Redirect.INHERIT)
        .start();
  }

  /** Kills the process after the given number of records and returns those it handled. */
  private static List<String> killAfter(Process process, int count) throws Exception {
    try {
      List<String> handled = new ArrayList<>();
      BufferedReader lines =
          new BufferedReader(new InputStreamReader(process.getInputStream(), UTF_8));
      while (handled.size() < count) {
        String line = lines.readLine();
        assertThat(line).as("the process ended after %s", handled).isNotNull();
        // Log lines share this stream.
        if (line.matches("v\\d+")) {
          handled.add(line);
        }
      }
      return handled;
    } finally {
      // Sends SIGKILL on Unix.
      process.destroyForcibly();
      process.waitFor();
    }
  }

  @Test
  void uncommittedRecordsAreRedelivered() throws Exception {
    createTopic(1);
    produce(0, 5, 1);
    assertThat(killAfter(start(AckMode.AT_LEAST_ONCE, 60_000, 3), 3))
        .containsExactly("v0", "v1", "v2");
    Subscription next = client.subscribe(config().build(), this::see);
    await().until(() -> seen.size() == 5);
    assertThat(seen).containsExactly("v0", "v1", "v2", "v3", "v4");
    next.commit(Duration.ofMinutes(3));
  }

  @Test
  void atMostOnceNeverRedelivers() throws Exception {
    createTopic(1);
    produce(0, 5, 1);
    List<String> handled = killAfter(start(AckMode.AT_MOST_ONCE, 20, 3), 3);
    assertThat(handled).containsExactly("v0", "v1", "v2");
    produce(5, 5, 1);
    client.subscribe(config().ackMode(AckMode.AT_MOST_ONCE).build(), this::see);
    await().until(() -> seen.contains("v9"));
    assertThat(seen)
        .doesNotHaveDuplicates()
        .doesNotContainAnyElementsOf(handled)
        .endsWith("v5", "v6", "v7", "v8", "v9");
  }
}
