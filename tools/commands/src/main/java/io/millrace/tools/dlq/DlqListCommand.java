package io.millrace.tools.dlq;

import io.millrace.inspect.DeadLetterTopics;
import io.millrace.inspect.DeadLetters;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.Output.Rows;
import picocli.CommandLine.Command;

/** {@code millrace dlq list}. */
@Command(
    name = "list",
    aliases = "ls",
    description = "List dead-letter topics. Open records have not been redriven or purged.")
final class DlqListCommand extends ClientCommand {

  @Override
  protected void run() throws InterruptedException {
    var rows = Rows.of("topic", "open", "stored");
    for (String topic : await(DeadLetterTopics.list(admin()))) {
      DeadLetters letters = new DeadLetters(client(), topic, requestTimeout());
      rows.add(topic, letters.open(), letters.stored());
    }
    output().rows(rows);
    if (rows.lines().isEmpty()) {
      output().message("no dead letters");
    }
  }
}
