package io.millrace.tools.log;

import io.millrace.broker.datadir.DataLayout;
import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicDescription;
import io.millrace.common.TopicPartition;
import io.millrace.tools.cli.ClusterHome;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.PartitionName;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.local.LocalCluster;
import io.millrace.tools.topic.Topics;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The argument of the log commands: a path, or a partition of the running local cluster. */
final class LogLocation {
  private static final Duration TIMEOUT = Duration.ofSeconds(5);

  @Parameters(
      paramLabel = "PATH",
      description = {
        "A segment (*.log), hard state file (votes.a), replica directory or data directory.",
        "TOPIC/P, such as orders/0, selects a partition of the running local cluster."
      })
  private String text;

  @Option(
      names = "--broker",
      paramLabel = "N",
      description = "With TOPIC/P, the broker whose replica to read. Default: the leader")
  private Integer broker;

  /** Returns the selected path, which may not exist. */
  Path resolve(CommandContext context) throws IOException, InterruptedException {
    if (text.isBlank()) {
      throw new UsageException("PATH is empty; name a file, a directory, or TOPIC/P");
    }
    Path path = Path.of(text);
    var partition = PartitionName.find(text);
    if (Files.exists(path) || partition.isEmpty() || !context.home().hasCluster()) {
      if (broker != null) {
        throw new UsageException("--broker requires TOPIC/P of a local cluster, but got " + text);
      }
      return path;
    }
    return directory(context.home(), partition.get());
  }

  private Path directory(ClusterHome home, TopicPartition wanted)
      throws IOException, InterruptedException {
    LocalCluster cluster = LocalCluster.open(home);

    TopicDescription topic;
    try (MillraceClient client = cluster.connect(TIMEOUT)) {
      topic = Topics.existing(client.admin(), wanted.topic(), TIMEOUT);
    }
    Topics.requirePartition(topic, wanted.partition());
    TopicDescription.Partition partition = topic.partitions().get(wanted.partition());
    List<Integer> brokers =
        partition.replicas().stream().map(TopicDescription.Replica::broker).toList();
    int chosen =
        broker != null ? broker : partition.leader() != 0 ? partition.leader() : brokers.get(0);
    Path directory =
        DataLayout.topics(home.dataDirectory(chosen))
            .resolve(DataLayout.replicaName(topic.id(), partition.partition()));
    if (!Files.isDirectory(directory)) {
      throw new CommandException(
          "Broker " + chosen + " has no replica of " + text + "; it is assigned to " + brokers);
    }
    return directory;
  }
}
