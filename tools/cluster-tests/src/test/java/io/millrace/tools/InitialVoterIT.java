package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.local.LocalCluster;
import java.io.IOException;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class InitialVoterIT {
  @TempDir private Path home;

  /** A broker that never registered is missing from the broker list that status starts from. */
  @Test
  @Tag("faults")
  void statusFailsUntilEveryInitialVoterHasJoined() throws IOException {
    int port = FreePorts.find(3);
    LocalCluster.openOrCreate(
        new ClusterHome(home), new LocalCluster.Settings(3, port, null, "256m", null));
    var terminal = new TestTerminal(home).with("MILLRACE_BOOTSTRAP", "127.0.0.1:" + port);
    try {
      assertSucceeds(terminal.run("cluster", "start", "1"));
      assertSucceeds(terminal.run("cluster", "start", "2"));

      TestTerminal.Finished status = terminal.run("cluster", "status");
      assertThat(status.out()).contains("broker 3 has never joined the cluster");
      assertThat(status.exitCode()).isEqualTo(ExitCodes.FAILED);

      assertSucceeds(terminal.run("cluster", "start", "3"));
      await().untilAsserted(() -> assertSucceeds(terminal.run("cluster", "status")));
    } finally {
      terminal.run("cluster", "down");
    }
  }

  private static void assertSucceeds(TestTerminal.Finished finished) {
    assertThat(finished.exitCode()).as(finished.out() + finished.err()).isZero();
  }
}
