package io.millrace.tools.topic;

import io.millrace.client.admin.TopicChange;
import io.millrace.common.MillraceException;
import io.millrace.tools.cli.ClientCommand;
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
      "Add partitions, or change settings. A value of 0 removes a limit.",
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
      names = "--reset",
      split = ",",
      paramLabel = "SETTING",
      description = "Return a setting, such as segment-time, to its default.")
  private List<String> reset = List.of();

  @Mixin private SettingOptions settings;

  @Override
  protected void run() throws InterruptedException {
    if (partitions == null && reset.isEmpty() && settings.values().isEmpty()) {
      throw new UsageException(
          "Nothing to change. Specify --partitions, --reset or a setting such as --retention-time");
    }
    TopicChange.Builder change = TopicChange.builder();
    settings.values().forEach(change::set);
    reset.forEach(change::reset);
    if (partitions != null) {
      change.partitions(partitions);
      progress().step("Changing " + topic + " to " + partitions + " partitions");
    }
    try {
      output().fields(TopicCommand.described(await(admin().alterTopic(topic, change.build()))));
    } catch (MillraceException e) {
      throw Topics.explained(e, admin(), topic, requestTimeout());
    }
  }
}
