package io.millrace.tools.group;

import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.GroupReset;
import io.millrace.inspect.Offsets;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.PartitionSelection;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.records.StartPoint;
import io.millrace.tools.topic.Topics;
import java.time.DateTimeException;
import java.time.Instant;
import java.time.ZoneId;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code millrace group reset}. */
@Command(
    name = "reset",
    description = {
      "Reset the committed offsets of a consumer group.",
      "Fails if the group has members, unless --force is given. Prints how to go back."
    })
final class ResetCommand extends ClientCommand {

  @Parameters(paramLabel = "GROUP", description = "Consumer group name.")
  private String group;

  @Option(
      names = {"-t", "--topic"},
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
                + " 2026-01-31, an age such as 15m, or @ and epoch seconds or milliseconds."
                + " The default time zone is the local one.")
    private String time;

    @Option(
        names = "--to-position",
        paramLabel = "POSITION",
        description = "Go back to the position that an earlier reset has printed.")
    private String position;
  }

  @ArgGroup(multiplicity = "1")
  private Target target;

  @Mixin private DryRun dryRun;

  @Spec private CommandSpec command;

  @SuppressWarnings("NullAway.Init") // Set by run.
  private String topic;

  private @Nullable Integer partition;

  @Override
  protected void run() throws InterruptedException {
    PartitionSelection selected = PartitionSelection.parse(argument);
    topic = selected.name();
    partition = selected.partitionOrNull();
    if (target.offset != null && target.offset < 0) {
      throw new UsageException("--to-offset %d is below 0", target.offset);
    }
    if (target.offset != null && partition == null) {
      throw new UsageException(
          "--to-offset %d needs a partition, such as --topic %s/0: each has its own offsets",
          target.offset, topic);
    }
    if (target.position != null && partition != null) {
      throw new UsageException("--to-position names its own partitions; use --topic " + topic);
    }
    String position =
        target.position != null ? target.position : GroupReset.position(targetOffsets(spec()));
    GroupReset reset = GroupReset.plan(admin(), group, topic, position, requestTimeout());
    GroupAdmin.Listing before = await(admin().groups().list());
    var existing = before.groups().stream().filter(each -> each.name().equals(group)).findAny();
    checkMembers(existing.map(GroupAdmin.Group::members).orElse(0));
    output().rows(Rows.of(GroupReset.Change.class, reset.changes()));
    boolean isNew = before.brokerErrors().isEmpty() && existing.isEmpty();
    if (isNew && dryRun.isSet()) {
      progress().step("group %s does not exist, and would be created", group);
    }
    if (dryRun.stops(progress())) {
      return;
    }
    // This comes first and ignores --quiet, because a reset that fails may have changed something.
    context.terminal().err().println("to go back: " + reset.undoCommand(optionsToRepeat()));
    await(reset.apply(admin(), force));
    if (isNew) {
      progress()
          .step("created group " + group + "; its first consumer will start at these offsets");
    }
  }

  /** A dry run only warns, so that a reset can be planned while the group is still running. */
  private void checkMembers(int members) {
    if (members > 0 && !force) {
      String problem =
          "group %s has members (%s); stop them, or use --force".formatted(group, members);
      if (!dryRun.isSet()) {
        throw new MillraceException(ErrorCode.GROUP_ACTIVE, problem);
      }
      progress().step(problem);
    }
  }

  /** Without these options, the way back could lead to another cluster. */
  private List<String> optionsToRepeat() {
    List<String> options = new ArrayList<>(force ? List.of("--force") : List.of());
    boolean namesHome = command.findOption("--home").getValue() != null;
    for (String name : List.of("bootstrap", "home", "credentials")) {
      Object value = command.findOption("--" + name).getValue();
      if (value == null
          && !(namesHome && name.equals("bootstrap"))) { // --home overrides that variable.
        value = context.terminal().environment().get("MILLRACE_" + name.toUpperCase(Locale.ROOT));
      }
      if (value != null && !value.toString().isBlank()) {
        options.add("--" + name + "=" + value);
      }
    }
    return options;
  }

  private OffsetSpec spec() {
    if (target.time == null) {
      return target.latest ? OffsetSpec.latest() : OffsetSpec.earliest();
    }
    try {
      long millis = StartPoint.time(target.time, ZoneId.systemDefault());
      progress().step("--to-time is %s", Instant.ofEpochMilli(millis));
      return OffsetSpec.atTime(millis);
    } catch (DateTimeException | ArithmeticException e) {
      throw new UsageException(
          "--to-time '%s' is not a valid time; use 2026-01-31T08:00:00Z, 2026-01-31 or"
              + " @epoch-seconds",
          target.time);
    }
  }

  private Map<TopicPartition, Long> targetOffsets(OffsetSpec spec) throws InterruptedException {
    TopicDescription described = Topics.existing(admin(), topic, requestTimeout());
    Topics.requirePartition(described, partition);
    List<TopicPartition> partitions =
        partition == null
            ? Offsets.partitions(described)
            : List.of(new TopicPartition(topic, partition));
    return target.offset != null
        ? Map.of(partitions.get(0), target.offset)
        : Offsets.list(client(), partitions, spec);
  }
}
