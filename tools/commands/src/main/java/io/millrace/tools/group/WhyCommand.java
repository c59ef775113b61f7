package io.millrace.tools.group;

import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.inspect.DeadLetters;
import io.millrace.inspect.Formats;
import io.millrace.inspect.GroupView;
import io.millrace.inspect.LagTrends;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.Output.Rows;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Parameters;

/** {@code millrace group why}. */
@Command(
    name = "why",
    description = "Explain why a consumer group is lagging, and list its idle members.")
final class WhyCommand extends ClientCommand {

  @Parameters(paramLabel = "GROUP", description = "Consumer group name.")
  private String group;

  @Override
  protected void run() throws InterruptedException {
    var trends = new LagTrends();
    GroupView view = diagnose(trends);
    if (view.partitions().stream().anyMatch(each -> each.reasons().contains(LagTrends.MEASURING))) {
      progress().step("measuring the rates for " + Formats.duration(LagTrends.MEASURING_TIME));
      Thread.sleep(LagTrends.MEASURING_TIME.toMillis());
      view = diagnose(trends);
    }
    var rows = Rows.of("topic", "partition", "lagRecords", "reason");
    for (GroupView.Partition each : view.partitions()) {
      rows.add(
          each.topic(), each.partition(), each.lagRecords(), String.join("; ", each.reasons()));
    }
    for (GroupView.Member each : view.members()) {
      if (!each.reasons().isEmpty()) {
        rows.add(
            null, null, null, "member " + each.member() + ": " + String.join("; ", each.reasons()));
      }
    }
    output().rows(rows);
    printDeadLetters(view.partitions());
    failIfIncomplete("partitions may be missing", view.errors());
  }

  private GroupView diagnose(LagTrends trends) throws InterruptedException {
    return GroupView.of(
        client(), await(operations().describeGroup(group)), requestTimeout(), trends);
  }

  /** Dead letters count as processed, so the lag does not include them. */
  private void printDeadLetters(List<GroupView.Partition> partitions) throws InterruptedException {
    List<String> existing = await(admin().listTopics());
    Set<String> topics =
        partitions.stream()
            .map(each -> ConsumerConfig.deadLetterTopic(each.topic(), group))
            .filter(existing::contains)
            .collect(Collectors.toCollection(TreeSet::new));
    for (String topic : topics) {
      long open = new DeadLetters(client(), topic, requestTimeout()).open();
      if (open > 0) {
        output()
            .message(
                Formats.count(open, "dead letter") + " in " + topic + "; see: dlq show " + topic);
      }
    }
  }
}
