package io.millrace.tools.topic;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.Admin;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.common.TopicPartition;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.UsageException;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace topic delete-records}. */
@Command(
    name = "delete-records",
    description = {
      "Delete the oldest records of a topic, for good and on all replicas.",
      "They cannot be read any more when the command ends; their files go some time later."
    })
final class DeleteRecordsCommand implements Callable<Integer> {

  private final CommandContext context;

  @Mixin private ConnectOptions connect;

  @Parameters(paramLabel = "TOPIC", description = "Name of the topic")
  private String topic;

  @Option(
      names = "--partition",
      paramLabel = "P",
      description = "Partition; needed with --before. With --all the default is every partition")
  private Integer partition;

  /** Which records. */
  private static final class Bound {
    @Option(
        names = "--before",
        paramLabel = "OFFSET",
        description = "Delete the records below this offset, at most the end of the partition")
    private Long before;

    @Option(names = "--all", description = "Delete all records that are there now")
    private boolean all;
  }

  @ArgGroup(multiplicity = "1")
  private Bound bound;

  DeleteRecordsCommand(CommandContext context) {
    this.context = context;
  }

  @Override
  public Integer call() throws InterruptedException {
    checkUsage();
    try (MillraceClient client = connect.connect(context)) {
      Duration timeout = connect.requestTimeout();
      TopicDescription described = Topics.existing(client.admin(), topic, timeout);
      Map<TopicPartition, CompletableFuture<Long>> deletions = new LinkedHashMap<>();
      ends(client.admin(), described, timeout)
          .forEach((each, end) -> deletions.put(each, client.admin().deleteRecords(each, end)));
      var rows = new Rows(List.of("topic", "partition", "logStart"));
      for (var deletion : deletions.entrySet()) {
        rows.add(topic, deletion.getKey().partition(), Calls.await(deletion.getValue(), timeout));
      }
      context.output().rows(rows);
    }
    return ExitCodes.OK;
  }

  private void checkUsage() {
    if (!bound.all && partition == null) {
      throw new UsageException(
          "--before " + bound.before + " needs --partition: each partition has its own offsets");
    }
    if (!bound.all && bound.before < 0) {
      throw new UsageException(
          "--before " + bound.before + " is below 0, the first offset there is");
    }
    if (partition != null && partition < 0) {
      throw new UsageException("--partition " + partition + " is below 0, the first partition");
    }
  }

  /** First offset that stays, by partition. */
  private Map<TopicPartition, Long> ends(Admin admin, TopicDescription described, Duration timeout)
      throws InterruptedException {
    if (!bound.all) {
      return Map.of(new TopicPartition(topic, partition), bound.before);
    }
    List<TopicPartition> partitions =
        partition != null
            ? List.of(new TopicPartition(topic, partition))
            : described.partitions().stream()
                .map(each -> new TopicPartition(topic, each.partition()))
                .toList();
    Map<TopicPartition, Long> ends = new LinkedHashMap<>();
    // An offset, so that a repeated request never takes what came later.
    Map<TopicPartition, Admin.OffsetAndTime> latest =
        Calls.await(admin.listOffsets(partitions, OffsetSpec.latest()), timeout);
    partitions.forEach(each -> ends.put(each, latest.get(each).offset()));
    return ends;
  }
}
