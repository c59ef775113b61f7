package io.millrace.tools.fault.torture;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.cluster.upgrade.JsonFields;
import io.millrace.inspect.ProcessState;
import io.millrace.tools.FreePorts;
import io.millrace.tools.TestTerminal;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.local.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class TortureCommandIT {

  @TempDir Path home;

  @Test
  void rejectsInvalidOptionsBeforeCreatingFiles() {
    for (String option : List.of("--brokers=1", "--rate=0", "--faults=power_loss")) {
      assertThat(new TestTerminal(home).run("torture", option).exitCode())
          .as(option)
          .isEqualTo(ExitCodes.USAGE);
    }
    assertThat(home).isEmptyDirectory();
  }

  @Test
  @Tag("faults")
  void testsBrokerProcessesAndStopsThem() throws IOException {
    Path report = home.resolve("report.html");
    var run =
        new TestTerminal(home)
            .run(
                "torture",
                "--seed=1",
                "--output=json",
                "--duration=60s",
                "--faults=kill,pause,wipe,full_disk",
                "--base-port=" + FreePorts.find(3),
                "--report=" + report);

    assertThat(run.exitCode()).as(run.out() + run.err()).isZero();
    assertThat(run.err()).contains("skipping", "FULL_DISK", "no more faults");
    JsonFields.checkReleased("torture", run.out());
    assertThat(report).content().contains(">ok: ").containsPattern(">(kill|pause|wipe) [123]<");
    try (Stream<Path> files = Files.list(home)) {
      var cluster =
          LocalCluster.open(
              new ClusterHome(files.filter(Files::isDirectory).findFirst().orElseThrow()));
      assertThat(cluster.brokersIn(ProcessState.DOWN)).containsExactly(1, 2, 3);
    }
  }
}
