package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.gson.JsonObject;
import io.millrace.cluster.upgrade.JsonFields;
import io.millrace.tools.cli.ExitCodes;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Runs the quickstart end to end. */
class QuickstartIT {
  @RegisterExtension private static final RunningCluster cluster = new RunningCluster(3);

  @Test
  void verifiesAllLinesAndLeavesTheClusterRunning() throws IOException {

    TestTerminal.Finished first = cluster.succeed("quickstart", "--count", "20000");
    JsonObject second =
        cluster.json("quickstart", "--count", "5000", "--output", "json").getAsJsonObject();

    assertThat(first.out())
        .contains("kill -9 of broker", "20,000 lines acknowledged", "read back 20,000 records")
        .contains("ok: every acknowledged record is stored once")
        .contains("millrace cluster down");
    assertThat(sortedLines("read-back.tsv")).hasSize(5_000).isEqualTo(sortedLines("orders.tsv"));
    assertThat(second.get("topic").getAsString()).isEqualTo("quickstart-2");
    assertThat(second.get("read").getAsLong()).isEqualTo(5_000);
    assertThat(second.get("verdict").getAsString()).startsWith("ok");
    JsonFields.checkReleased("quickstart", second.toString());
    cluster.awaitHealthy();

    cluster.succeed("cluster", "down");

    TestTerminal.Finished down = cluster.run("cluster", "status");
    assertThat(down.exitCode()).isEqualTo(ExitCodes.FAILED);
    assertThat(down.out().lines().filter(line -> line.matches(" +\\d +down .*"))).hasSize(3);
  }

  private List<String> sortedLines(String file) throws IOException {
    return Files.readAllLines(cluster.home().resolve("quickstart").resolve(file)).stream()
        .sorted()
        .toList();
  }
}
