package io.millrace.tools.group;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.internal.admin.ClusterOperations;
import io.millrace.client.internal.admin.Conversions;
import io.millrace.client.internal.admin.GroupDetails;
import io.millrace.client.internal.inspect.DeadLetterTopics;
import io.millrace.client.internal.inspect.Formats;
import io.millrace.protocol.message.AssignedPartition;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.GroupPhase;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.Deletion;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Output.Rows;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace group ...}. */
@Command(
    name = "group",
    description = "List, describe, diagnose, reset and delete consumer groups.",
    subcommands = {
      GroupCommand.ListGroups.class,
      GroupCommand.Describe.class,
      WhyCommand.class,
      ResetCommand.class,
      GroupCommand.Delete.class
    })
public final class GroupCommand {

  static String phase(GroupPhase phase) {
    return phase(Conversions.state(phase));
  }

  static String phase(GroupAdmin.State phase) {
    return switch (phase) {
      case EMPTY -> "empty";
      case STABLE -> "stable";
      case REBALANCING -> "rebalancing";
      default -> "no members";
    };
  }

  static void failIfIncomplete(List<String> errors) {
    if (!errors.isEmpty()) {
      throw new CommandException("incomplete: " + String.join("; ", errors));
    }
  }

  /** Fails the command if a broker or partition did not respond. */
  static void failIfIncomplete(GroupDetails description) {
    List<String> missing = new ArrayList<>(description.brokerErrors());
    description.partitions().stream()
        .filter(OffsetFetchResult::hasError)
        .forEach(
            each ->
                missing.add(
                    each.getTopic()
                        + "/"
                        + each.getPartition()
                        + ": "
                        + each.getError().getText()));
    failIfIncomplete(missing);
  }

  @Command(name = "list", description = "List consumer groups with their member counts and lag.")
  static final class ListGroups implements Callable<Integer> {
    private final CommandContext context;

    @Mixin private ConnectOptions connect;

    ListGroups(CommandContext context) {
      this.context = context;
    }

    @Override
    public Integer call() throws InterruptedException {
      GroupAdmin.Listing listing;
      try (MillraceClient client = connect.connect(context)) {
        listing = Calls.await(client.admin().groups().list(), connect.requestTimeout());
      }
      var rows =
          new Rows(
              List.of(
                  "group",
                  "state",
                  "members",
                  "partitions",
                  "lagRecords",
                  "lagMillis",
                  "retentionLeftMillis"));
      for (GroupAdmin.Group group : listing.groups()) {
        if (group.name().equals(DeadLetterTopics.PROGRESS_GROUP)) {
          continue; // An internal group, covered by 'dlq list'.
        }
        rows.add(
            group.name(),
            phase(group.state()),
            group.members(),
            group.partitions(),
            group.lagRecords(),
            group.lagTime().toMillis(),
            group.retentionLeft().map(Duration::toMillis).orElse(null));
      }
      context.output().rows(rows);
      failIfIncomplete(listing.brokerErrors());
      return ExitCodes.OK;
    }
  }

  @Command(
      name = "describe",
      description = "Show a group's members, committed offsets, claims and lag.")
  static final class Describe implements Callable<Integer> {
    private final CommandContext context;

    @Mixin private ConnectOptions connect;

    @Parameters(paramLabel = "GROUP", description = "Consumer group name.")
    private String group;

    Describe(CommandContext context) {
      this.context = context;
    }

    @Override
    public Integer call() throws InterruptedException {
      GroupDetails description;
      try (MillraceClient client = connect.connect(context)) {
        description =
            Calls.await(
                ClusterOperations.of(client.admin()).describeGroup(group),
                connect.requestTimeout());
      }
      Map<String, Object> fields = new LinkedHashMap<>();
      fields.put("group", group);
      fields.put(
          "state",
          phase(
              description.membership() == null
                  ? GroupPhase.PHASE_UNKNOWN
                  : description.membership().getPhase()));
      if (description.membership() != null) {
        fields.put("protocol", description.membership().getKafka() ? "kafka" : "native");
        fields.put("epoch", description.membership().getEpoch());
        fields.put("assignor", description.membership().getAssignor());
        fields.put("members", members(description.membership().getMembersList()));
        fields.put("notes", notes(description.membership().getMembersList()));
      }
      fields.put("partitions", partitions(description.partitions()));
      context.output().fields(fields);
      failIfIncomplete(description);
      return ExitCodes.OK;
    }

    private static Rows members(List<GroupMemberInfo> members) {
      var rows =
          new Rows(
              List.of(
                  "member",
                  "instance",
                  "client",
                  "host",
                  "heartbeatAgeMillis",
                  "assigned",
                  "pending"));
      for (GroupMemberInfo member : members) {
        rows.add(
            member.getMember(),
            member.getInstance().isEmpty() ? null : member.getInstance(),
            member.getClientId(),
            member.getHost(),
            member.getHeartbeatAgeMillis(),
            names(member.getAssignedList()),
            names(member.getPendingList()));
      }
      return rows;
    }

    private static List<String> names(List<AssignedPartition> partitions) {
      return partitions.stream().map(each -> each.getTopic() + "/" + each.getPartition()).toList();
    }

    private static Rows notes(List<GroupMemberInfo> members) {
      var rows = new Rows(List.of("member", "partition", "offset", "key", "sinceMillis", "note"));
      for (GroupMemberInfo member : members) {
        member
            .getNotesList()
            .forEach(
                note ->
                    rows.add(
                        member.getMember(),
                        note.getTopicId().isEmpty() ? null : note.getPartition(),
                        note.getOffset() < 0 ? null : note.getOffset(),
                        note.getKey().isEmpty() ? null : note.getKey().toStringUtf8(),
                        note.getSinceMillis(),
                        note.getText()));
      }
      return rows;
    }

    private static Rows partitions(List<OffsetFetchResult> partitions) {
      var rows =
          new Rows(
              List.of(
                  "topic",
                  "partition",
                  "committed",
                  "processedAbove",
                  "logStartOffset",
                  "highWatermark",
                  "lagRecords",
                  "lagMillis",
                  "recordsLost",
                  "retentionLeftMillis",
                  "holder",
                  "claimEpoch"));
      for (OffsetFetchResult each : partitions) {
        if (each.hasError()) {
          continue;
        }
        long above =
            each.getProcessedList().stream().mapToLong(r -> r.getEnd() - r.getFirst()).sum();
        boolean any = each.getCommitted();
        rows.add(
            each.getTopic(),
            each.getPartition(),
            any ? each.getOffset() : null,
            above,
            each.getLogStartOffset(),
            each.getHighWatermark(),
            any ? each.getLagRecords() : null,
            any ? each.getLagMillis() : null,
            each.getRecordsLost(),
            any && each.getRetentionLeftMillis() >= 0 ? each.getRetentionLeftMillis() : null,
            each.getHolder().isEmpty() ? null : each.getHolder(),
            each.getFenceEpoch());
      }
      return rows;
    }
  }

  @Command(
      name = "delete",
      description = {
        "Delete a consumer group and its committed offsets.",
        "Fails if the group has members, unless --force is given."
      })
  static final class Delete implements Callable<Integer> {
    private final CommandContext context;

    @Mixin private ConnectOptions connect;

    @Mixin private Deletion deletion;

    @Option(names = "--force", description = "Remove and fence active members.")
    private boolean force;

    Delete(CommandContext context) {
      this.context = context;
    }

    private static List<String> names(GroupAdmin.Listing listing) {
      // New leaders list the groups of a broker that is down. If a partition has none, the
      // deletions fail.
      return listing.groups().stream()
          .map(GroupAdmin.Group::name)
          .filter(name -> !name.equals(DeadLetterTopics.PROGRESS_GROUP))
          .toList();
    }

    @Override
    public Integer call() throws InterruptedException {
      if (deletion.isByPrefix()) {
        deletion.deleteMatching(
            context,
            connect,
            admin -> admin.groups().list().thenApply(Delete::names),
            (admin, group) -> admin.groups().delete(group, force));
        return ExitCodes.OK;
      }
      String group = deletion.name();
      try (MillraceClient client = connect.connect(context)) {
        GroupAdmin groups = client.admin().groups();
        // Describing the group first rejects a misspelled name.
        GroupDetails description =
            Calls.await(
                ClusterOperations.of(client.admin()).describeGroup(group),
                connect.requestTimeout());
        int members =
            description.membership() == null ? 0 : description.membership().getMembersCount();
        int partitions = Calls.await(groups.delete(group, force), connect.requestTimeout());
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("deleted", group);
        fields.put("partitions", partitions);
        context.output().fields(fields);
        if (members > 0) {
          context
              .output()
              .message(
                  "the group had "
                      + Formats.count(members, "member")
                      + "; any that are still running will rejoin without committed offsets");
        }
      }
      return ExitCodes.OK;
    }
  }
}
