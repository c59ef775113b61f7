package io.millrace.tools.topic;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.internal.admin.ClusterOperations;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.ExitCodes;
import java.time.Duration;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace topic expire-producers}. */
@Command(
    name = "expire-producers",
    description = {
      "Forget a topic's idle producers, to free the memory for new ones. No record is deleted.",
      "A forgotten producer can continue, but a retry of its earlier batches is not recognized:"
          + " the Java client reports an unknown outcome, and a Kafka client may store a duplicate."
    })
final class ExpireProducersCommand implements Callable<Integer> {
  private final CommandContext context;
  @Mixin private ConnectOptions connect;

  @Parameters(paramLabel = "TOPIC", description = "Topic name.")
  private String topic;

  @Option(
      names = "--idle",
      paramLabel = "TIME",
      defaultValue = "5m",
      description = "Keep the producers that wrote within this time. Default: 5m")
  private Duration idle;

  ExpireProducersCommand(CommandContext context) {
    this.context = context;
  }

  @Override
  public Integer call() throws InterruptedException {
    try (MillraceClient client = connect.connect(context)) {
      Duration timeout = connect.requestTimeout();
      TopicDescription described = Topics.existing(client.admin(), topic, timeout);
      Calls.await(ClusterOperations.of(client.admin()).expireProducers(described, idle), timeout);
      context.output().fields(Map.of("partitions", described.partitions().size()));
    }
    return ExitCodes.OK;
  }
}
