package io.millrace.tools;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.ClusterHome;
import org.junit.jupiter.api.MethodOrderer;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestMethodOrder;
import org.junit.jupiter.api.extension.RegisterExtension;

/** The partition commands change nothing without --apply, or with --dry-run. */
@TestMethodOrder(MethodOrderer.OrderAnnotation.class) // The last test destroys the cluster.
class DryRunIT {

  @RegisterExtension static final RunningCluster CLUSTER = new RunningCluster(3);

  private static String run(String line) {
    return CLUSTER.succeed((line + " --output plain").split(" ")).out();
  }

  /** Returns the broker that has the only replica of the topic, from a plan's column FROM. */
  private static int brokerOf(String topic) {
    return Integer.parseInt(run("partition reassign " + topic + " --to 1").split("\t", -1)[2]);
  }

  @Test
  @Order(1)
  void reassignActsOnlyWhenAsked() {
    run("topic create single --partitions 1 --replicas 1");
    int first = brokerOf("single");
    int second = first % 3 + 1;

    run("partition reassign single/0 --to " + second);
    run("partition reassign single/0 --apply --dry-run --to " + second);
    assertThat(brokerOf("single")).isEqualTo(first);
    run("partition reassign single/0 --apply --to " + second);
    assertThat(brokerOf("single")).isEqualTo(second);

    run("cluster stop " + first); // So the move back stays in progress.
    run("partition reassign single/0 --apply --no-wait --to " + first);
    String moving = "\t" + first + "\t" + second + "\t"; // The columns BROKERS and LEAVING.
    await().until(() -> run("partition reassign --progress").contains(moving));
    assertThat(run("partition reassign --cancel --dry-run")).contains(moving);
    assertThat(run("partition reassign --progress")).contains(moving);
    run("partition reassign --cancel");
    run("cluster start " + first);
  }

  @Test
  @Order(1)
  void rebuildMakesThePlannedCopy() {
    run("topic create copied --replicas 3");
    CLUSTER.succeedWith("a\n", "produce", "copied");
    run("topic alter copied --segment-bytes 1m");
    CLUSTER.awaitHealthy();

    assertThat(run("replica rebuild copied/0 --broker 2 --dry-run")).contains("a new copy");
    assertThat(run("cluster logs 2")).doesNotContain("copied-0: not voting until repaired");
    run("replica rebuild copied/0 --broker 2");

    await().until(() -> run("cluster logs 2").contains("copied-0: not voting until repaired"));
    CLUSTER.awaitHealthy();
    assertThat(run("consume copied")).isEqualTo("a\n");
  }

  @Test
  @Order(2)
  void recoverActsOnlyWhenAsked() {
    CLUSTER.awaitHealthy();
    run("cluster kill 2");
    run("cluster kill 3");
    assertThat(run("cluster wipe 3 --dry-run")).containsPattern("files\t[1-9]");
    assertThat(new ClusterHome(CLUSTER.home()).dataDirectory(3)).isNotEmptyDirectory();
    run("cluster wipe 3");
    assertThat(run("cluster wipe 3 --dry-run")).contains("files\t0 B");
    String recover = "partition recover --metadata --broker 1 --lost 2,3";
    String id = ClusterFile.read(new ClusterHome(CLUSTER.home()).clusterFile()).clusterId();
    await().untilAsserted(() -> run(recover));

    run(recover + " --apply --dry-run --cluster-id " + id);
    assertThat(hasLossNotice()).isFalse();
    run(recover + " --apply --cluster-id " + id);
    await().until(DryRunIT::hasLossNotice);

    run("partition recover --all --seen --dry-run");
    assertThat(hasLossNotice()).isTrue();
    run("partition recover --all --seen");
    await().until(() -> !hasLossNotice());
  }

  private static boolean hasLossNotice() {
    return CLUSTER.run("cluster", "status", "--output", "json").out().contains("possibleLosses");
  }
}
