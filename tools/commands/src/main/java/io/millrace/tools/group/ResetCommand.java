package io.millrace.tools.group;

import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.common.TopicPartition;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.PartitionSelection;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.records.StartPoint;
import io.millrace.tools.topic.Topics;
import java.time.DateTimeException;
import java.time.ZoneId;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace group reset}. */
@Command(
    name = "reset",
    description = {
      "Reset the committed offsets of a consumer group.",
      "Fails if the group has members, unless --force is given."
    })
final class ResetCommand extends ClientCommand {

  @Parameters(paramLabel = "GROUP", description = "Consumer group name.")
  private String group;

  @Option(
      names = "--topic",
      required = true,
      paramLabel = "TOPIC[/P]",
      description = "Topic whose offsets are reset, or one partition, which --to-offset requires.")
  private String argument;

  @Option(names = "--force", description = "Remove and fence active members.")
  private boolean force;

  private static final class Target {
    @Option(names = "--to-earliest", description = "Reset to the log start offset.")
    private boolean earliest;

    @Option(
        names = "--to-latest",
        description = "Reset to the high watermark, skipping all existing records.")
    private boolean latest;

    @Option(names = "--to-offset", paramLabel = "OFFSET", description = "Reset to this offset.")
    private Long offset;

    @Option(
        names = "--to-time",
        paramLabel = "TIME",
        description =
            "Reset to the first record at or after this time: 2026-01-31T08:00:00Z,"
                + " 2026-01-31, an age such as 15m, or @epoch-millis. The default time zone is the"
                + " local one.")
    private String time;
  }

  @ArgGroup(multiplicity = "1")
  private Target target;

  private String topic;
  private Integer partition;

  @Override
  protected void run() throws InterruptedException {
    PartitionSelection selected = PartitionSelection.parse(argument);
    topic = selected.name();
    partition = selected.partitionOrNull();
    if (target.offset != null && (partition == null || target.offset < 0)) {
      throw new UsageException(
          target.offset < 0
              ? "--to-offset " + target.offset + " is below 0"
              : "--to-offset "
                  + target.offset
                  + " needs a partition, such as --topic "
                  + topic
                  + "/0: each has its own offsets");
    }
    OffsetSpec spec = spec();
    Map<TopicPartition, Long> targetOffsets = targetOffsets(spec);
    GroupAdmin groups = admin().groups();
    GroupAdmin.Listing before = await(groups.list());
    Map<TopicPartition, Long> done = await(groups.reset(group, targetOffsets, force));
    var rows = Rows.of("group", "topic", "partition", "committed");
    targetOffsets
        .keySet()
        .forEach(each -> rows.add(group, topic, each.partition(), done.get(each)));
    output().rows(rows);
    if (before.brokerErrors().isEmpty()
        && before.groups().stream().noneMatch(each -> each.name().equals(group))) {
      progress()
          .step("created group " + group + "; its first consumer will start at these offsets");
    }
  }

  private OffsetSpec spec() {
    if (target.time == null) {
      return target.latest ? OffsetSpec.latest() : OffsetSpec.earliest();
    }
    try {
      return OffsetSpec.atTime(StartPoint.time(target.time, ZoneId.systemDefault()));
    } catch (DateTimeException | ArithmeticException e) {
      throw new UsageException(
          "--to-time '"
              + target.time
              + "' is not a valid time; use 2026-01-31T08:00:00Z, 2026-01-31 or @epoch-millis");
    }
  }

  private Map<TopicPartition, Long> targetOffsets(OffsetSpec spec) throws InterruptedException {
    TopicDescription described = Topics.existing(admin(), topic, requestTimeout());
    if (partition != null) {
      Topics.requirePartition(topic, partition, described.partitions().size());
    }
    Map<TopicPartition, Long> targetOffsets =
        new TreeMap<>(Comparator.comparingInt(TopicPartition::partition));
    if (target.offset != null) {
      targetOffsets.put(new TopicPartition(topic, partition), target.offset);
      return targetOffsets;
    }
    List<TopicPartition> partitions =
        described.partitions().stream()
            .map(each -> new TopicPartition(topic, each.partition()))
            .filter(each -> partition == null || each.partition() == partition)
            .toList();
    await(admin().listOffsets(partitions, spec))
        .forEach((each, found) -> targetOffsets.put(each, found.offset()));
    return targetOffsets;
  }
}
