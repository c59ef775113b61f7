package io.millrace.tools.topic;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicChange;
import io.millrace.common.MillraceException;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.UsageException;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace topic alter}. */
@Command(
    name = "alter",
    description = {
      "Add partitions, or change retention and size limits. A value of 0 removes a limit.",
      "Segment limits shrink automatically to fit the new retention."
    })
final class AlterCommand implements Callable<Integer> {

  private final CommandContext context;

  @Mixin private ConnectOptions connect;

  @Parameters(paramLabel = "TOPIC", description = "Topic name.")
  private String topic;

  @Option(
      names = "--partitions",
      paramLabel = "N",
      description = "Grow the topic to N partitions. Keys keep their order for Millrace clients.")
  private Integer partitions;

  @Mixin private RetentionOptions retention;

  AlterCommand(CommandContext context) {
    this.context = context;
  }

  @Override
  public Integer call() throws InterruptedException {
    if (partitions == null && retention.isEmpty()) {
      throw new UsageException(
          "Nothing to change. Specify --partitions, --retention-time, --retention-bytes,"
              + " --segment-bytes, --segment-time or --max-partition-bytes");
    }
    TopicChange.Builder change = retention.change();
    if (partitions != null) {
      change.partitions(partitions);
      context.progress().step("Changing " + topic + " to " + partitions + " partitions");
    }
    try (MillraceClient client = connect.connect(context)) {
      try {
        context
            .output()
            .fields(
                TopicCommand.described(
                    Calls.await(
                        client.admin().alterTopic(topic, change.build()),
                        connect.requestTimeout())));
      } catch (MillraceException e) {
        throw Topics.explained(e, client.admin(), topic, connect.requestTimeout());
      }
    }
    return ExitCodes.OK;
  }
}
