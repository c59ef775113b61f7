package io.millrace.tools.log;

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

/**
 * What is to be read: a path, or a partition of the running cluster of --home, whose directory is
 * looked up.
 */
final class LogLocation {
  private static final Duration REQUEST_LIMIT = Duration.ofSeconds(5);

  @Parameters(
      paramLabel = "PATH",
      description = {
        "A segment (*.log), votes file, or directory; or TOPIC/P, as orders/0, for that partition of",
        "the running cluster of --home"
      })
  private String text;

  @Option(
      names = "--broker",
      paramLabel = "N",
      description = "With TOPIC/P: whose replica. Default: the leader's")
  private Integer broker;

  /**
   * The path that is meant; it need not be there.
   *
   * @throws CommandException when there is no such partition or replica
   */
  Path resolve(CommandContext context) throws IOException, InterruptedException {
    if (text.isBlank()) {
      throw new UsageException("PATH is empty; name a file, a directory, or TOPIC/P");
    }
    Path path = Path.of(text);
    var partition = PartitionName.find(text);
    if (Files.exists(path) || partition.isEmpty() || !context.home().hasCluster()) {
      if (broker != null) {
        throw new UsageException(
            "--broker "
                + broker
                + " is for a partition of the cluster of --home, as orders/0, and "
                + text
                + (Files.exists(path) ? " is a path" : " is none"));
      }
      return path;
    }
    return directory(context.home(), partition.get());
  }

  private Path directory(ClusterHome home, TopicPartition wanted)
      throws IOException, InterruptedException {
    LocalCluster cluster = LocalCluster.open(home);

    TopicDescription topic;
    try (MillraceClient client = cluster.connect(REQUEST_LIMIT)) {
      topic = Topics.existing(client.admin(), wanted.topic(), REQUEST_LIMIT);
    }
    Topics.requirePartition(topic.name(), wanted.partition(), topic.partitions().size());
    TopicDescription.Partition partition = topic.partitions().get(wanted.partition());
    List<Integer> holders =
        partition.replicas().stream().map(TopicDescription.Replica::broker).toList();
    int chosen =
        broker != null ? broker : partition.leader() != 0 ? partition.leader() : holders.get(0);
    Path directory =
        home.dataDirectory(chosen)
            .resolve("topics")
            .resolve(topic.id() + "-" + partition.partition());
    if (!Files.isDirectory(directory)) {
      throw new CommandException(
          "broker "
              + chosen
              + " has no replica of "
              + text
              + " in "
              + home.directory()
              + "; those that should have one: "
              + String.join(", ", holders.stream().map(String::valueOf).toList()));
    }
    return directory;
  }
}
