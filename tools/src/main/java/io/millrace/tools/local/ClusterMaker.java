package io.millrace.tools.local;

import io.millrace.tools.cli.ClusterFile;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Formats;
import io.millrace.tools.local.LocalCluster.Plan;
import java.io.IOException;
import java.nio.file.Files;
import java.util.List;
import java.util.UUID;
import java.util.stream.IntStream;

/** Decides what a cluster is, once, and refuses to make another one of it later. */
final class ClusterMaker {
  private ClusterMaker() {}

  /** The cluster of this home, or a new one whose files are written; starts nothing. */
  static LocalCluster openOrCreate(ClusterHome home, Plan plan) throws IOException {
    if (home.hasCluster()) {
      return existing(home, plan);
    }
    if (Files.exists(home.directory()) && !Files.isDirectory(home.directory())) {
      throw new CommandException(
          home.directory() + " is a file; name a directory for the cluster with --home");
    }
    int brokers = plan.brokers() == null ? LocalCluster.DEFAULT_BROKERS : plan.brokers();
    int basePort = plan.basePort() == null ? LocalCluster.DEFAULT_BASE_PORT : plan.basePort();
    String host = plan.host() == null ? LocalCluster.DEFAULT_HOST : plan.host();
    if (basePort < 1 || basePort > FreePort.HIGHEST - brokers + 1) {
      throw new CommandException(
          "--base-port "
              + basePort
              + " with "
              + Formats.count(brokers, "broker")
              + " leaves the ports from 1 to "
              + FreePort.HIGHEST);
    }
    List<ClusterFile.Member> members =
        IntStream.range(0, brokers)
            .mapToObj(i -> new ClusterFile.Member(i + 1, host, basePort + i, false, false))
            .toList();
    for (ClusterFile.Member member : members) {
      FreePort.require(
          member,
          "end the program that has it, or choose other ports with --base-port (and --home for a"
              + " second cluster)");
    }
    var file =
        new ClusterFile(
            ClusterFile.VERSION,
            UUID.randomUUID().toString(),
            members,
            plan.heap() == null ? BrokerJvm.DEFAULT_HEAP : plan.heap(),
            plan.javaOptions(),
            Boolean.TRUE.equals(plan.allowFaults()));
    var made = NewHome.of(home);
    try (var lock = HomeLock.take(home)) {
      if (home.hasCluster()) {
        return existing(home, plan); // Made by another command a moment ago.
      }
      file.write(home.clusterFile());
    } catch (IOException e) {
      made.takeBack(file.ids());
      throw e;
    }
    return new LocalCluster(home, file, made);
  }

  private static LocalCluster existing(ClusterHome home, Plan plan) throws IOException {
    ClusterFile file = LocalCluster.open(home).file();
    refuseOther(home, file, plan);
    return with(home, file, plan);
  }

  private static void refuseOther(ClusterHome home, ClusterFile file, Plan plan) {
    if (plan.brokers() != null && plan.brokers() != file.brokers().size()) {
      throw new CommandException(
          home.directory()
              + " holds a cluster of "
              + Formats.count(file.brokers().size(), "broker")
              + ", not "
              + plan.brokers()
              + "; leave --brokers out, or make another cluster with --home");
    }
    ClusterFile.Member first = file.brokers().get(0);
    if (plan.basePort() != null && plan.basePort() != first.port()) {
      throw new CommandException(
          home.directory()
              + " holds a cluster whose first port is "
              + first.port()
              + ", not "
              + plan.basePort()
              + "; leave --base-port out, or make another cluster with --home");
    }
    if (plan.host() != null && !plan.host().equals(first.host())) {
      throw new CommandException(
          home.directory()
              + " holds a cluster on "
              + first.host()
              + ", not "
              + plan.host()
              + "; leave --host out, or make another cluster with --home");
    }
  }

  /** These may change from start to start of the brokers; they are kept for the next. */
  private static LocalCluster with(ClusterHome home, ClusterFile file, Plan plan)
      throws IOException {
    if (plan.heap() == null && plan.javaOptions().isEmpty() && plan.allowFaults() == null) {
      return new LocalCluster(home, file, null);
    }
    var changed =
        new ClusterFile(
            file.version(),
            file.clusterId(),
            file.brokers(),
            plan.heap() == null ? file.heap() : plan.heap(),
            plan.javaOptions().isEmpty() ? file.javaOptions() : plan.javaOptions(),
            plan.allowFaults() == null ? file.allowFaults() : plan.allowFaults());
    changed.write(home.clusterFile());
    return new LocalCluster(home, changed, null);
  }
}
