package io.millrace.tools.dlq;

import io.millrace.client.MillraceClient;
import io.millrace.client.internal.inspect.DeadLetterTopics;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Output.Rows;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** {@code millrace dlq list}. */
@Command(
    name = "list",
    description = "List dead-letter topics. Open records have not been redriven or purged.")
final class DlqListCommand implements Callable<Integer> {
  private final CommandContext context;

  @Mixin private ConnectOptions connect;

  DlqListCommand(CommandContext context) {
    this.context = context;
  }

  @Override
  public Integer call() throws InterruptedException {
    try (MillraceClient client = connect.connect(context)) {
      var rows = new Rows(List.of("topic", "open", "stored"));
      for (String topic :
          Calls.await(DeadLetterTopics.list(client.admin()), connect.requestTimeout())) {
        DeadLetters letters = new DeadLetters(client, topic, connect.requestTimeout());
        rows.add(topic, letters.open(), letters.stored());
      }
      context.output().rows(rows);
      if (rows.lines().isEmpty()) {
        context.output().message("no dead letters");
      }
    }
    return ExitCodes.OK;
  }
}
