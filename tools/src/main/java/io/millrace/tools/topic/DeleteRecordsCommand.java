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
      "Permanently delete the oldest records of a topic.",
      "The records become unreadable at once. Their files are deleted later."
    })
final class DeleteRecordsCommand implements Callable<Integer> {

  private final CommandContext context;

  @Mixin private ConnectOptions connect;

  @Parameters(paramLabel = "TOPIC", description = "Topic name.")
  private String topic;

  @Option(
      names = "--partition",
      paramLabel = "P",
      description = "Partition number. Required with --before. Default: all partitions")
  private Integer partition;

  private static final class Bound {
    @Option(
        names = "--before",
        paramLabel = "OFFSET",
        description = "Delete the records below this offset.")
    private Long before;

    @Option(names = "--all", description = "Delete all current records.")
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
      var rows = new Rows(List.of("topic", "partition", "logStartOffset"));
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
      throw new UsageException("--before " + bound.before + " must not be negative");
    }
    if (partition != null && partition < 0) {
      throw new UsageException("--partition " + partition + " must not be negative");
    }
  }

  /** Returns the first offset to keep in each partition. */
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
    // Resolve the offsets first, so that a retried request cannot delete newer records.
    Map<TopicPartition, Admin.OffsetAndTime> latest =
        Calls.await(admin.listOffsets(partitions, OffsetSpec.latest()), timeout);
    partitions.forEach(each -> ends.put(each, latest.get(each).offset()));
    return ends;
  }
}
