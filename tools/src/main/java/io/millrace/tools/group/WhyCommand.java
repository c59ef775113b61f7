package io.millrace.tools.group;

import io.millrace.client.MillraceClient;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.internal.admin.ClusterOperations;
import io.millrace.client.internal.admin.GroupDetails;
import io.millrace.client.internal.inspect.Formats;
import io.millrace.client.internal.inspect.GroupDiagnosis;
import io.millrace.protocol.message.GroupMemberInfo;
import io.millrace.protocol.message.OffsetFetchResult;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.dlq.DeadLetters;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.Callable;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

/** {@code millrace group why}. */
@Command(
    name = "why",
    description = "Explain why a consumer group is lagging, and list its idle members.")
final class WhyCommand implements Callable<Integer> {

  private final CommandContext context;

  @Mixin private ConnectOptions connect;

  @Parameters(paramLabel = "GROUP", description = "Consumer group name.")
  private String group;

  WhyCommand(CommandContext context) {
    this.context = context;
  }

  @Override
  public Integer call() throws InterruptedException {
    try (MillraceClient client = connect.connect(context)) {
      GroupDetails description =
          Calls.await(
              ClusterOperations.of(client.admin()).describeGroup(group), connect.requestTimeout());
      var diagnosis = new GroupDiagnosis(client, description, connect.requestTimeout());
      var rows = new Rows(List.of("topic", "partition", "lagRecords", "reason"));
      for (OffsetFetchResult each : description.partitions()) {
        rows.add(
            each.getTopic(),
            each.getPartition(),
            each.hasError() ? null : each.getLagRecords(),
            String.join("; ", diagnosis.reasons(each)));
      }
      diagnosis.members().forEach(member -> addMemberRow(rows, member));
      context.output().rows(rows);
      printDeadLetters(client, description.partitions());
      GroupCommand.failIfIncomplete(description);
    }
    return ExitCodes.OK;
  }

  /** Adds a row without a partition if the member is idle or reports a problem of its own. */
  private static void addMemberRow(Rows rows, GroupMemberInfo member) {
    List<String> reasons = GroupDiagnosis.reasons(member);
    if (!reasons.isEmpty()) {
      rows.add(
          null, null, null, "member " + member.getMember() + ": " + String.join("; ", reasons));
    }
  }

  /** Dead letters count as processed, so the lag does not include them. */
  private void printDeadLetters(MillraceClient client, List<OffsetFetchResult> partitions)
      throws InterruptedException {
    List<String> existing = Calls.await(client.admin().listTopics(), connect.requestTimeout());
    Set<String> topics =
        partitions.stream()
            .map(each -> ConsumerConfig.deadLetterTopic(each.getTopic(), group))
            .filter(existing::contains)
            .collect(Collectors.toCollection(TreeSet::new));
    for (String topic : topics) {
      long open = new DeadLetters(client, topic, connect.requestTimeout()).open();
      if (open > 0) {
        context
            .output()
            .message(
                Formats.count(open, "dead letter") + " in " + topic + "; see: dlq show " + topic);
      }
    }
  }
}
