package io.millrace.tools.group;

import io.millrace.client.admin.GroupAdmin;
import io.millrace.client.internal.admin.GroupDetails;
import io.millrace.inspect.ClusterOperations;
import io.millrace.inspect.DeadLetterTopics;
import io.millrace.inspect.Formats;
import io.millrace.inspect.GroupView;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.Deletion;
import io.millrace.tools.cli.Output.Rows;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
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

  static String phase(GroupAdmin.State phase) {
    return switch (phase) {
      case EMPTY -> "empty";
      case STABLE -> "stable";
      case REBALANCING -> "rebalancing";
      default -> "no members";
    };
  }

  @Command(name = "list", description = "List consumer groups with their member counts and lag.")
  static final class ListGroups extends ClientCommand {

    @Override
    protected void run() throws InterruptedException {

      GroupAdmin.Listing listing = await(admin().groups().list());
      var rows =
          Rows.of(
              "group",
              "state",
              "members",
              "partitions",
              "lagRecords",
              "lagMillis",
              "retentionLeftMillis",
              "idleMillis");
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
            group.retentionLeft().map(Duration::toMillis).orElse(null),
            group.idleTime().toMillis());
      }
      output().rows(rows);
      failIfIncomplete(listing.brokerErrors());
    }
  }

  @Command(
      name = "describe",
      description = "Show a group's members, committed offsets, claims and lag.")
  static final class Describe extends ClientCommand {

    @Parameters(paramLabel = "GROUP", description = "Consumer group name.")
    private String group;

    @Override
    protected void run() throws InterruptedException {
      GroupView view =
          GroupView.of(client(), await(operations().describeGroup(group)), Duration.ZERO);
      Map<String, Object> fields = new LinkedHashMap<>();
      fields.put("group", group);
      fields.put("state", phase(view.state()));
      if (view.protocol() != null) {
        fields.put("protocol", view.protocol());
        fields.put("epoch", view.epoch());
        fields.put("assignor", view.assignor());
        fields.put("members", Rows.of(GroupView.Member.class, view.members()).without("reasons"));
        fields.put("notes", Rows.of(GroupView.Note.class, view.notes()));
      }
      var responded = view.partitions().stream().filter(each -> each.highWatermark() != null);
      fields.put(
          "partitions", Rows.of(GroupView.Partition.class, responded.toList()).without("reasons"));
      output().fields(fields);
      failIfIncomplete(view.errors());
    }
  }

  @Command(
      name = "delete",
      description = {
        "Delete a consumer group and its committed offsets.",
        "Fails if the group has members, unless --force is given."
      })
  static final class Delete extends ClientCommand {

    @Mixin private Deletion deletion;

    @Option(names = "--force", description = "Remove and fence active members, except with --idle.")
    private boolean force;

    @Option(
        names = "--idle",
        paramLabel = "TIME",
        description = "Delete all groups without members or commits for this long, such as 30d.")
    private Duration idle;

    private List<String> names(GroupAdmin.Listing listing) {
      // The listing omits unavailable partitions, so each deletion checks the idle time again.
      return listing.groups().stream()
          .filter(
              group ->
                  idle == null || (group.members() == 0 && group.idleTime().compareTo(idle) >= 0))
          .map(GroupAdmin.Group::name)
          .filter(name -> !name.equals(DeadLetterTopics.PROGRESS_GROUP))
          .toList();
    }

    @Override
    protected void run() throws InterruptedException {
      if (idle != null) {
        deletion.checkSelectedBy("--idle");
      }
      if (idle != null || deletion.isByPrefix()) {
        deletion.deleteMatching(
            context,
            connect,
            admin -> admin.groups().list().thenApply(this::names),
            (admin, group) ->
                idle == null
                    ? admin.groups().delete(group, force)
                    : ClusterOperations.of(admin).deleteGroupIfIdle(group, idle));
        return;
      }
      String group = deletion.name();
      GroupAdmin groups = admin().groups();
      // Describing the group first rejects a misspelled name.
      GroupDetails description = await(operations().describeGroup(group));
      int members =
          description.membership() == null ? 0 : description.membership().getMembersCount();
      int partitions = await(groups.delete(group, force));
      Map<String, Object> fields = new LinkedHashMap<>();
      fields.put("deleted", group);
      fields.put("partitions", partitions);
      output().fields(fields);
      if (members > 0) {
        output()
            .message(
                "the group had "
                    + Formats.count(members, "member")
                    + "; any that are still running will rejoin without committed offsets");
      }
    }
  }
}
