package io.millrace.tools.queue;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.tools.cli.Calls;
import io.millrace.tools.cli.CommandContext;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.ExitCodes;
import io.millrace.tools.cli.Output;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.Future;
import picocli.CommandLine.Mixin;

/** A command that connects and calls the {@link QueueAdmin}. */
abstract class QueueSubcommand implements Callable<Integer> {
  private final CommandContext context;

  @Mixin private ConnectOptions connect;

  QueueSubcommand(CommandContext context) {
    this.context = context;
  }

  abstract void run(QueueAdmin queues, Output output) throws InterruptedException;

  @Override
  public final Integer call() throws InterruptedException {
    try (MillraceClient client = connect.connect(context)) {
      run(client.admin().queues(), context.output());
    }
    return ExitCodes.OK;
  }

  final <T> T await(Future<T> call) throws InterruptedException {
    return Calls.await(call, connect.requestTimeout());
  }

  static void failIfIncomplete(List<String> errors) {
    if (!errors.isEmpty()) {
      throw new CommandException("incomplete: %s", String.join("; ", errors));
    }
  }
}
