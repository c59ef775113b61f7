package io.millrace.tools.operate;

import io.millrace.inspect.ClientList;
import io.millrace.tools.cli.BaseCommand;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.topic.Topics;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code millrace client}. */
@Command(
    name = "client",
    description = "Show who is connected, and what they write and read.",
    subcommands = ClientsCommand.ListClients.class)
public final class ClientsCommand extends BaseCommand {

  @Command(
      name = "list",
      aliases = "ls",
      description = {
        "List the native and Kafka clients, the busiest first.",
        "Bytes, records and requests are per second, over the last five to ten seconds.",
        "The port is that of the client's busiest connection."
      })
  static final class ListClients extends ClientCommand {
    @Option(
        names = "--topic",
        paramLabel = "TOPIC",
        description = "Only this topic's clients, bytes and records. Requests count all topics.")
    private @Nullable String topic;

    @Option(
        names = {"-n", "--count"},
        paramLabel = "N",
        defaultValue = "50",
        description = "Maximum number of clients. Default: ${DEFAULT-VALUE}")
    private int count;

    @Override
    protected void run() throws InterruptedException {
      if (count < 1) {
        throw new UsageException("--count is %d, but must be at least 1", count);
      }
      if (topic != null) {
        Topics.existing(admin(), topic, requestTimeout());
      }
      ClientList list =
          ClientList.fetch(admin(), topic == null ? "" : topic, requestTimeout()).first(count);
      output().rows(Rows.of(ClientList.Client.class, list.clients()));
      progress().step("bytes, records and requests are per second");
      if (list.truncated()) {
        progress().step("less busy clients are left out; --count shows up to 1,000 of each broker");
      }
      failIfIncomplete(list.errors());
    }
  }
}
