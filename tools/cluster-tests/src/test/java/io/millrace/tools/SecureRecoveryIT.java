package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.ConnectOptions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Follows "Permanent loss of a majority" in the operations guide. */
@Tag("faults")
class SecureRecoveryIT {
  @RegisterExtension
  private static final RunningCluster cluster = new RunningCluster(3, "--secure");

  private static void run(String input, String... commands) {
    for (String command : commands) {
      cluster.succeedWith(input + "\n", command.split(" "));
    }
  }

  /** SIGKILL leaves the survivor without the checkpoint of a shutdown. */
  @Test
  void recoversFromASurvivorThatCrashedToo() {
    var home = new ClusterHome(cluster.home());
    run("kept", "topic create orders --partitions 1", "produce orders");
    cluster.awaitHealthy();
    run("", "cluster kill 2", "cluster kill 3", "cluster kill 1");

    String password =
        ConnectOptions.readCredentials(home.adminCredentials()).getProperty("auth.password");
    run(password, "broker reset-admin admin --config " + home.configFile(1), "cluster start 1");
    run(
        ClusterFile.read(home.clusterFile()).clusterId(),
        "partition recover --metadata --broker 1 --lost 2,3 --apply",
        "partition recover --all --broker 1 --lost 2,3 --apply",
        "partition recover --all --seen");
    run("", "cluster wipe 2", "cluster start 2", "cluster wipe 3", "cluster start 3");

    cluster.awaitHealthy();
    assertThat(cluster.succeed("consume", "orders").out()).isEqualTo("kept\n");
  }
}
