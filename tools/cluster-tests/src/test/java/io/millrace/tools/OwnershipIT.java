package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.inspect.ProcessState;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.local.LocalCluster;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Copies, links and moves the directory of a running cluster. */
class OwnershipIT {
  @RegisterExtension private static final RunningCluster cluster = new RunningCluster(1);

  @Test
  void brokersBelongToTheirDirectory(@TempDir Path directory) throws IOException {
    Path original = cluster.home().toRealPath();
    cluster.succeed("topic", "create", "orders", "--partitions=1");
    Path copy = directory.resolve("copy");
    Files.createDirectories(copy.resolve("broker-1"));
    for (String file : List.of("cluster.json", "broker-1/pid", "broker-1/broker.properties")) {
      Files.copy(original.resolve(file), copy.resolve(file));
    }

    for (String command :
        List.of(
            "topic delete orders --force --request-timeout=1s",
            "cluster up",
            "cluster restart",
            "cluster status",
            "cluster kill 1",
            "cluster add")) {
      assertThat(cluster.fail((command + " --home=" + copy).split(" ")))
          .contains("belongs to the cluster in " + original);
    }
    Path link = Files.createSymbolicLink(directory.resolve("link"), original);
    cluster.succeed("cluster", "up", "--home=" + link);
    cluster.succeed("topic", "describe", "orders", "--home=" + link);

    Path moved = Files.move(original, directory.resolve("moved"));
    try {
      var broker = LocalCluster.open(new ClusterHome(moved)).broker(1);
      await().until(() -> broker.state() == ProcessState.DOWN);
      assertThat(cluster.fail("topic", "list", "--request-timeout=1ms", "--home=" + moved))
          .contains("last ran in " + original);
    } finally {
      new TestTerminal(moved).run("cluster", "down");
      Files.createDirectories(original); // The extension deletes it.
    }
  }
}
