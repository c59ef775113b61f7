package io.millrace.tools.topic;

import io.millrace.client.admin.TopicDescription;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Plan;
import java.time.Duration;
import java.util.Map;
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
final class ExpireProducersCommand extends ClientCommand {

  @Parameters(paramLabel = "TOPIC", description = "Topic name.")
  private String topic;

  @Option(
      names = "--idle",
      paramLabel = "TIME",
      defaultValue = "5m",
      description = "Keep the producers that wrote within this time. Default: 5m")
  private Duration idle;

  @Mixin private DryRun dryRun;

  @Override
  protected void run() throws InterruptedException {
    Duration timeout = requestTimeout();
    TopicDescription described = Topics.existing(admin(), topic, timeout);
    String producers = "producers idle for " + Formats.duration(idle);
    if (dryRun.stops(context, new Plan().add(topic, producers, "remembered", "forgotten"))) {
      return;
    }
    await(operations().expireProducers(described, idle));
    output().fields(Map.of("partitions", described.partitions().size()));
  }
}
