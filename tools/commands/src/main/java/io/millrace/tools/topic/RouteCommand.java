package io.millrace.tools.topic;

import io.millrace.client.admin.TopicDescription;
import io.millrace.client.internal.produce.Murmur2;
import io.millrace.tools.cli.ClientCommand;
import java.nio.charset.StandardCharsets;
import java.util.LinkedHashMap;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace topic route}. */
@Command(name = "route", description = "Show the partition that a key maps to.")
final class RouteCommand extends ClientCommand {

  @Parameters(paramLabel = "TOPIC", description = "Topic name.")
  private String topic;

  @Option(
      names = {"-k", "--key"},
      required = true,
      paramLabel = "KEY",
      description = "The key, as UTF-8.")
  private String key;

  @Override
  protected void run() throws InterruptedException {
    TopicDescription described = Topics.existing(admin(), topic, requestTimeout());
    int partition =
        Murmur2.partition(key.getBytes(StandardCharsets.UTF_8), described.partitions().size());
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("topic", topic);
    fields.put("key", key);
    fields.put("partition", partition);
    fields.put("leader", described.partitions().get(partition).leader());
    output().fields(fields);
  }
}
