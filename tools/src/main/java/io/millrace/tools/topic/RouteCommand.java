package io.millrace.tools.topic;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.TopicDescription;
import io.millrace.client.internal.produce.Murmur2;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.ExitCodes;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace topic route}. */
@Command(name = "route", description = "Show the partition that a key maps to.")
final class RouteCommand implements Callable<Integer> {

  private final CommandContext context;

  @Mixin private ConnectOptions connect;

  @Parameters(paramLabel = "TOPIC", description = "Topic name.")
  private String topic;

  @Option(names = "--key", required = true, paramLabel = "KEY", description = "The key, as UTF-8.")
  private String key;

  RouteCommand(CommandContext context) {
    this.context = context;
  }

  @Override
  public Integer call() throws InterruptedException {
    try (MillraceClient client = connect.connect(context)) {
      TopicDescription described = Topics.existing(client.admin(), topic, connect.requestTimeout());
      int partition =
          Murmur2.partition(key.getBytes(StandardCharsets.UTF_8), described.partitions().size());
      Map<String, Object> fields = new LinkedHashMap<>();
      fields.put("topic", topic);
      fields.put("key", key);
      fields.put("partition", partition);
      fields.put("leader", described.partitions().get(partition).leader());
      context.output().fields(fields);
    }
    return ExitCodes.OK;
  }
}
