package io.millrace.tools.dlq;

import io.millrace.tools.cli.ClientCommand;
import io.millrace.client.MillraceClient;
import io.millrace.inspect.DeadLetterTopics;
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
final class DlqListCommand extends ClientCommand {


  @Override
  protected void run() throws InterruptedException {
    var rows = Rows.of("topic", "open", "stored");
      for (String topic :
          await(DeadLetterTopics.list(admin()))) {
        DeadLetters letters = new DeadLetters(client(), topic, requestTimeout());
        rows.add(topic, letters.open(), letters.stored());
      }
      output().rows(rows);
      if (rows.lines().isEmpty()) {
        output().message("no dead letters");
      }
}
}
