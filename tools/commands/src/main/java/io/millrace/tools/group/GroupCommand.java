package io.millrace.tools.group;

import static java.util.Objects.requireNonNull;

import io.millrace.client.admin.GroupAdmin;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.ClusterHealth;
import io.millrace.inspect.DeadLetterTopics;
import io.millrace.inspect.Formats;
import io.millrace.inspect.GroupView;
import io.millrace.inspect.LagTrends;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.Deletion;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.Plan;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.topic.Topics;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.LongFunction;
import java.util.function.Predicate;
import org.jspecify.annotations.Nullable;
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

  private static String phase(GroupAdmin.State phase, boolean complete) {
    return switch (phase) {
      case EMPTY -> "empty";
      case STABLE -> "stable";
      case REBALANCING -> "rebalancing";
      default -> complete ? "no members" : "unknown";
    };
  }

  @Command(
      name = "list",
      aliases = "ls",
      description = "List consumer groups with their member counts and lag.")
  static final class ListGroups extends ClientCommand {

    @Override
    protected void run() throws InterruptedException {
      GroupAdmin.Listing listing = await(admin().groups().list());
      List<String> errors = listing.brokerErrors();
      boolean complete = errors.isEmpty();
      if (!complete) {
        var brokers = ClusterHealth.brokersOf(await(admin().describeCluster()));
        ClusterHealth health = await(ClusterHealth.probe(admin(), brokers, null));
        errors = health.outage().map(List::of).orElse(errors);
      }
      LongFunction<@Nullable Long> total = number -> complete || number > 0 ? number : null;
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
        boolean hasState = complete || group.state() != GroupAdmin.State.UNKNOWN;
        rows.add(
            group.name(),
            phase(group.state(), complete),
            hasState ? group.members() : null,
            total.apply(group.partitions()),
            total.apply(group.lagRecords()),
            total.apply(group.lagTime().toMillis()),
            group.retentionLeft().map(Duration::toMillis).orElse(null),
            total.apply(group.idleTime().toMillis()));
      }
      if (complete || !rows.lines().isEmpty()) {
        output().rows(rows);
      }
      failIfIncomplete("groups may be missing, and numbers too low", errors);
    }
  }

  @Command(
      name = "describe",
      aliases = "info",
      description = "Show a group's members, committed offsets, claims and lag.")
  static final class Describe extends ClientCommand {

    @Parameters(paramLabel = "GROUP", description = "Consumer group name.")
    private String group;

    @Override
    protected void run() throws InterruptedException {
      GroupView view =
          GroupView.of(
              client(), await(operations().describeGroup(group)), Duration.ZERO, new LagTrends());
      Map<String, Object> fields = new LinkedHashMap<>();
      fields.put("group", group);
      fields.put("state", phase(view.state(), view.errors().isEmpty()));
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
      failIfIncomplete("partitions may be missing", view.errors());
    }
  }

  @Command(
      name = "delete",
      aliases = "rm",
      description = {
        "Delete a consumer group and its committed offsets.",
        "Fails if the group has members, unless --force is given."
      })
  static final class Delete extends ClientCommand {

    @Mixin private Deletion deletion;
    @Mixin private DryRun dryRun;

    @Option(names = "--force", description = "Remove and fence active members, except with --idle.")
    private boolean force;

    @Option(
        names = "--idle",
        paramLabel = "TIME",
        description = "Delete all groups without members or commits for this long, such as 30d.")
    private Duration idle;

    @Option(
        names = {"-t", "--topic"},
        paramLabel = "TOPIC",
        description = "Delete only the offsets in this topic. The group may keep reading others.")
    private String topic;

    private void deleteTopicOffsets(String group) throws InterruptedException {
      Topics.existing(admin(), topic, requestTimeout());
      var plan = new Plan();
      GroupAdmin.Description description = await(admin().groups().describe(group));
      for (GroupAdmin.Member member : description.members()) {
        if (member.assignment().stream().anyMatch(each -> each.topic().equals(topic))) {
          throw new CommandException(
              "a member of group %s reads topic %s; stop it or change its subscription",
              group, topic);
        }
      }
      planOffsets(plan, description, each -> each.topic().equals(topic));
      if (description.members().isEmpty()) {
        progress()
            .step(
                "If the group's last subscription has %s, it would read all of it again, and that counts as lag until it starts with another subscription.",
                topic);
      }
      if (!dryRun.stops(context, plan)) {
        int partitions = await(admin().groups().deleteOffsets(group, topic));
        output()
            .fields(
                new TreeMap<>(Map.of("group", group, "topic", topic, "partitions", partitions)));
      }
    }

    private void planOffsets(
        Plan plan, GroupAdmin.Description group, Predicate<TopicPartition> selected) {
      for (var each : group.partitions().entrySet()) {
        if (selected.test(each.getKey())) {
          long offset = each.getValue().committed().offset();
          plan.add(group.group(), "offset in " + Formats.partition(each.getKey()), offset, null);
        }
      }
      group.errors().forEach(progress()::step);
    }

    private void deleteSelected() throws InterruptedException {
      // The listing omits unavailable partitions, so each deletion checks the idle time again.
      Map<String, GroupAdmin.Group> groups = new LinkedHashMap<>();
      for (GroupAdmin.Group group : await(admin().groups().list()).groups()) {
        if (idle == null || (group.members() == 0 && group.idleTime().compareTo(idle) >= 0)) {
          groups.put(group.name(), group);
        }
      }
      groups.remove(DeadLetterTopics.PROGRESS_GROUP);
      List<String> names = deletion.matching(groups.keySet().stream());
      var plan = new Plan();
      for (String name : names) {
        planMembers(plan, name, requireNonNull(groups.get(name)).members());
        plan.add(name, "partitions", groups.get(name).partitions(), null);
      }
      if (!dryRun.stops(context, plan)) {
        Deletion.deleteAll(
            context,
            requestTimeout(),
            names,
            name ->
                idle == null
                    ? admin().groups().delete(name, force)
                    : operations().deleteGroupIfIdle(name, idle));
      }
    }

    private void planMembers(Plan plan, String group, int members) {
      plan.add(group, "members", members, members == 0 || force ? null : "needs --force");
    }

    @Override
    protected void run() throws InterruptedException {
      if (topic != null) {
        if (idle != null || force || deletion.isByPrefix()) {
          throw new UsageException("--topic cannot be used with --idle, --force or --prefix");
        }
        deleteTopicOffsets(deletion.name());
        return;
      }
      if (idle != null) {
        deletion.checkSelectedBy("--idle");
      }
      if (idle != null || deletion.isByPrefix()) {
        deleteSelected();
        return;
      }
      String group = deletion.name();
      GroupAdmin groups = admin().groups();
      // Describing the group first rejects a misspelled name.
      GroupAdmin.Description description = await(groups.describe(group));
      int members = description.members().size();
      var plan = new Plan();
      planMembers(plan, group, members);
      planOffsets(plan, description, each -> true);
      if (dryRun.stops(context, plan)) {
        return;
      }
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
