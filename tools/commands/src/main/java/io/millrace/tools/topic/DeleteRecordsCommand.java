package io.millrace.tools.topic;

import static java.util.Objects.requireNonNull;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.Formats;
import io.millrace.inspect.Offsets;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.PartitionSelection;
import io.millrace.tools.cli.Plan;
import io.millrace.tools.cli.UsageException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;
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
final class DeleteRecordsCommand extends ClientCommand {

  @Parameters(
      paramLabel = "TOPIC[/P]",
      description = "Topic, or one partition, which --before requires.")
  private String argument;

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

  @Mixin private DryRun dryRun;

  @SuppressWarnings("NullAway.Init") // Set by run.
  private String topic;

  private @Nullable Integer partition;

  @Override
  protected void run() throws InterruptedException {
    PartitionSelection selected = PartitionSelection.parse(argument);
    topic = selected.name();
    partition = selected.partitionOrNull();
    checkUsage();
    TopicDescription described = Topics.existing(admin(), topic, requestTimeout());
    Map<TopicPartition, Long> ends = ends(described);
    if (dryRun.stops(context, plan(ends))) {
      return;
    }
    Map<TopicPartition, CompletableFuture<Long>> deletions = new LinkedHashMap<>();
    ends.forEach((each, end) -> deletions.put(each, admin().deleteRecords(each, end)));
    var rows = Rows.of("topic", "partition", "logStartOffset");
    for (var deletion : deletions.entrySet()) {
      rows.add(topic, deletion.getKey().partition(), await(deletion.getValue()));
    }
    output().rows(rows);
  }

  private Plan plan(Map<TopicPartition, Long> ends) {
    List<TopicPartition> partitions = List.copyOf(ends.keySet());
    var starts = Offsets.list(client(), partitions, OffsetSpec.earliest());
    var latest = Offsets.list(client(), partitions, OffsetSpec.latest());
    var plan = new Plan();
    for (TopicPartition each : partitions) {
      long start = requireNonNull(starts.get(each));
      long next = Math.max(start, requireNonNull(ends.get(each)));
      long end = requireNonNull(latest.get(each));
      if (dryRun.isSet()) {
        Offsets.checkAtMost(each, next, end);
      }
      plan.add(Formats.partition(each), "log start offset", start, next);
      plan.add(Formats.partition(each), "records", end - start, Math.max(0, end - next));
    }
    return plan;
  }

  private void checkUsage() {
    if (!bound.all && partition == null) {
      throw new UsageException(
          "--before %d needs a partition, such as %s/0: each has its own offsets",
          bound.before, topic);
    }
    if (!bound.all && bound.before < 0) {
      throw new UsageException("--before " + bound.before + " must not be negative");
    }
  }

  /** Returns the first offset to keep in each partition. */
  private Map<TopicPartition, Long> ends(TopicDescription described) throws InterruptedException {
    if (!bound.all) {
      return Map.of(new TopicPartition(topic, requireNonNull(partition)), bound.before);
    }
    List<TopicPartition> partitions =
        partition != null
            ? List.of(new TopicPartition(topic, partition))
            : Offsets.partitions(described);
    Map<TopicPartition, Long> ends = new LinkedHashMap<>();
    // Resolve the offsets first, so that a retried request cannot delete newer records.
    Map<TopicPartition, Admin.OffsetAndTime> latest =
        await(admin().listOffsets(partitions, OffsetSpec.latest()));
    partitions.forEach(each -> ends.put(each, requireNonNull(latest.get(each)).offset()));
    return ends;
  }
}
