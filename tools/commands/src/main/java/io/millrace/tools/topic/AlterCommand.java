package io.millrace.tools.topic;

import io.millrace.client.admin.TopicChange;
import io.millrace.client.admin.TopicDescription;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ReassignmentWait;
import io.millrace.tools.cli.UsageException;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace topic alter}. */
@Command(
    name = "alter",
    description = {
      "Add partitions, or change the replicas or settings. A value of 0 removes a limit.",
      "Settings that were never set keep following their default."
    })
final class AlterCommand extends ClientCommand {

  @Parameters(paramLabel = "TOPIC", description = "Topic name.")
  private String topic;

  @Option(
      names = "--partitions",
      paramLabel = "N",
      description = "Grow the topic to N partitions. Keys keep their order for Millrace clients.")
  private Integer partitions;

  @Option(
      names = "--replicas",
      paramLabel = "N",
      description = "Change the replication factor to 1, 3 or 5, and wait for the new replicas.")
  private Integer replicas;

  @Mixin private ReassignmentWait wait;

  @Option(
      names = "--reset",
      split = ",",
      paramLabel = "SETTING",
      description = "Return a setting, such as segment-time, to its default.")
  private List<String> reset = List.of();

  @Mixin private SettingOptions settings;

  @Override
  protected void run() throws InterruptedException {
    if (partitions == null && replicas == null && reset.isEmpty() && settings.values().isEmpty()) {
      throw new UsageException(
          "Nothing to change. Specify --partitions, --replicas, --reset or a setting such as"
              + " --retention-time");
    }
    TopicChange.Builder change = TopicChange.builder();
    settings.values().forEach(change::set);
    reset.forEach(change::reset);
    if (partitions != null) {
      change.partitions(partitions);
      progress().step("Changing " + topic + " to " + partitions + " partitions");
    }
    if (replicas != null) {
      change.replicas(replicas);
    }
    try {
      TopicDescription changed = await(admin().alterTopic(topic, change.build()));
      if (replicas != null && wait.await(this::remainingPartitions, progress())) {
        changed = await(admin().describeTopic(topic));
      }
      output().fields(TopicCommand.described(changed));
    } catch (MillraceException e) {
      throw Topics.explained(e, admin(), topic, requestTimeout());
    }
  }

  /** Checks the result too, because a cancellation or another change also ends a reassignment. */
  private String remainingPartitions() throws InterruptedException {
    List<TopicDescription.Partition> all = await(admin().describeTopic(topic)).partitions();
    for (TopicDescription.Partition each : all) {
      if (!each.reassigning() && each.replicas().size() != replicas) {
        throw new CommandException(
            "%s/%d has %s instead of %d; the change was cancelled or replaced by another",
            topic, each.partition(), Formats.count(each.replicas().size(), "replica"), replicas);
      }
    }
    long remaining = all.stream().filter(TopicDescription.Partition::reassigning).count();
    return remaining == 0
        ? ""
        : remaining + " of " + Formats.count(all.size(), "partition") + " still changing";
  }
}
