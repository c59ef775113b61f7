package io.millrace.tools.partition;

import io.millrace.client.admin.ClusterDescription;
import io.millrace.client.admin.TopicDescription;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.Formats;
import io.millrace.protocol.message.MetadataResponse;
import io.millrace.protocol.message.PartitionMove;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.PartitionSelection;
import io.millrace.tools.cli.ReassignmentWait;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.topic.Topics;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace partition reassign}. */
@Command(
    name = "reassign",
    description = {
      "Move replicas to other brokers. Prints the plan; --apply executes it.",
      "Partitions stay available. Each new replica catches up before the old one is" + " removed."
    })
final class ReassignCommand extends ClientCommand {

  @Mixin private ReassignmentWait wait;

  @Parameters(
      paramLabel = "TOPIC[/P]",
      arity = "0..*",
      description =
          "Topics, or one partition with --to. Default with --rebalance and --cancel: all.")
  private List<String> topics = List.of();

  /** The mutually exclusive actions. */
  private static final class Task {
    @Option(
        names = "--rebalance",
        description = "Balance replicas across racks and brokers with as few moves as possible.")
    private boolean rebalance;

    @Option(
        names = "--to",
        paramLabel = "N,...",
        split = ",",
        description =
            "Target brokers, preferred leader first. Applies to every selected partition.")
    private List<Integer> brokers;

    @Option(names = "--progress", description = "Show reassignments in progress.")
    private boolean progress;

    @Option(
        names = "--cancel",
        description = "Cancel reassignments in progress and restore the previous assignment.")
    private boolean cancel;
  }

  @ArgGroup(multiplicity = "1")
  private Task task;

  @Option(names = "--apply", description = "Execute the plan and wait for completion.")
  private boolean apply;

  @Mixin private DryRun dryRun;

  @Override
  protected void run() throws InterruptedException {
    if (task.brokers != null && topics.size() != 1) {
      throw new UsageException("--to needs exactly one TOPIC");
    }
    if (task.brokers != null && task.brokers.isEmpty()) {
      throw new UsageException("--to is empty; use a list such as 1,2,3");
    }
    if (task.brokers != null && new HashSet<>(task.brokers).size() < task.brokers.size()) {
      throw new UsageException(
          "--to %s contains a duplicate; list each broker once", Formats.list(task.brokers));
    }
    PartitionSelection selected = PartitionSelection.parse(topics.isEmpty() ? "" : topics.get(0));
    Integer partition = selected.partitionOrNull();
    if (partition != null && task.brokers == null) {
      throw new UsageException(
          "partition %d requires --to; otherwise name whole topics", partition);
    }
    if (task.progress) {
      var changing = Reassignments.partitions(metadata());
      output().rows(Reassignments.rows(admin(), changing, requestTimeout()));
      return;
    }
    if (task.cancel) {
      cancel();
      return;
    }
    List<PartitionMove> plan =
        task.rebalance
            ? await(operations().planReassignment(topics))
            : explicit(selected.name(), partition);
    print(plan);
    if (apply && !dryRun.isSet() && !plan.isEmpty()) {
      await(operations().reassign(plan));
      if (wait.await(() -> remaining(plan), progress())) {
        requireDone(plan, metadata());
        progress().step("reassignment complete");
      }
    }
  }

  private List<PartitionMove> explicit(String name, @Nullable Integer partition)
      throws InterruptedException {
    TopicDescription topic = Topics.existing(admin(), name, requestTimeout());
    validateBrokers(topic);
    Topics.requirePartition(topic, partition);
    List<PartitionMove> plan = new ArrayList<>();
    for (TopicDescription.Partition each : topic.partitions()) {
      if (partition == null || each.partition() == partition) {
        plan.add(
            PartitionMove.newBuilder()
                .setTopic(topic.name())
                .setPartition(each.partition())
                .addAllFrom(each.replicas().stream().map(TopicDescription.Replica::broker).toList())
                .addAllTo(task.brokers)
                .build());
      }
    }
    return plan;
  }

  /** Validates locally, so that a dry run reports the same errors as {@code --apply}. */
  private void validateBrokers(TopicDescription topic) throws InterruptedException {
    if (task.brokers.size() != topic.replicas()) {
      throw new CommandException(
          "--to %s names %s, but topic %s has %s; list one broker per replica, or change their"
              + " number with: bin/millrace topic alter %3$s --replicas N",
          Formats.list(task.brokers),
          Formats.count(task.brokers.size(), "broker"),
          topic.name(),
          Formats.count(topic.replicas(), "replica"));
    }
    List<Integer> known =
        await(admin().describeCluster()).brokers().stream()
            .map(ClusterDescription.Broker::id)
            .sorted()
            .toList();
    for (int broker : task.brokers) {
      if (!known.contains(broker)) {
        throw new CommandException(
            "there is no broker " + broker + "; this cluster has " + Formats.list(known));
      }
    }
  }

  private void print(List<PartitionMove> plan) {
    var rows = Rows.of("topic", "partition", "from", "to");
    plan.forEach(
        move ->
            rows.add(move.getTopic(), move.getPartition(), move.getFromList(), move.getToList()));
    output().rows(rows);
    if (plan.isEmpty()) {
      progress().step("no replicas need to move");
    } else if (!apply || dryRun.isSet()) {
      progress()
          .step(
              "the plan moves %s; execute it with --apply%s",
              Formats.count(plan.size(), "partition"),
              dryRun.isSet() ? " and without --dry-run" : "");
    }
  }

  private String remaining(List<PartitionMove> plan) throws InterruptedException {
    long remaining =
        Reassignments.partitions(metadata()).stream()
            .filter(each -> plan.stream().anyMatch(each::isMovedBy))
            .count();
    return remaining == 0
        ? ""
        : remaining + " of " + Formats.count(plan.size(), "partition") + " still moving";
  }

  /** Verifies the final assignment, because cancellation or topic deletion also ends a move. */
  static void requireDone(List<PartitionMove> plan, MetadataResponse metadata) {
    List<String> elsewhere = new ArrayList<>();
    for (PartitionMove move : plan) {
      List<Integer> wanted = Reassignments.wanted(metadata, move.getTopic(), move.getPartition());
      if (!Set.copyOf(move.getToList()).equals(Set.copyOf(wanted))) {
        elsewhere.add(move.getTopic() + "/" + move.getPartition());
      }
    }
    if (!elsewhere.isEmpty()) {
      throw new CommandException(
          "assignment differs from the plan for "
              + String.join(", ", elsewhere)
              + "; the partitions were reassigned or deleted concurrently");
    }
  }

  private void cancel() throws InterruptedException {
    List<Reassignments.Partition> changing =
        Reassignments.partitions(metadata()).stream()
            .filter(each -> topics.isEmpty() || topics.contains(each.topic()))
            .toList();
    if (changing.isEmpty()) {
      progress().step("no reassignments in progress");
      return;
    }
    if (dryRun.isSet()) {
      output().rows(Reassignments.rows(admin(), changing, requestTimeout()));
      progress().step("nothing was changed; omit --dry-run to cancel these reassignments");
      return;
    }
    await(
        operations()
            .cancelReassignment(
                changing.stream()
                    .map(each -> new TopicPartition(each.topic(), each.partition()))
                    .toList()));
    progress().step(describeCancellation(changing, metadata()));
  }

  /** Summarizes a cancellation. A move cannot be reverted if its original broker was removed. */
  static String describeCancellation(
      List<Reassignments.Partition> changing, MetadataResponse after) {
    long back =
        changing.stream()
            .filter(
                each ->
                    !each.wanted()
                        .equals(Reassignments.wanted(after, each.topic(), each.partition())))
            .count();
    long remaining = changing.size() - back;
    return "reverting "
        + Formats.count(back, "partition")
        + (remaining == 0 ? "" : "; cannot revert " + Formats.count(remaining, "partition"));
  }
}
