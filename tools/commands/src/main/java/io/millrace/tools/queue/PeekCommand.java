package io.millrace.tools.queue;

import io.millrace.client.admin.QueueAdmin;
import io.millrace.common.TopicPartition;
import io.millrace.inspect.Formats;
import io.millrace.inspect.RecordScanner;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.Output.RowPrinter;
import io.millrace.tools.cli.Quantities;
import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace queue peek}. */
@Command(name = "peek", description = "Show the oldest waiting records, without leasing them.")
final class PeekCommand extends ClientCommand {

  private static final List<String> COLUMNS =
      List.of("partition", "offset", "state", "attempts", "until", "key", "value");

  @Parameters(paramLabel = "NAME", description = "Queue name.")
  private String name;

  @Option(
      names = {"-n", "--count"},
      paramLabel = "N",
      description = "Number of records, at most " + QueueAdmin.MAX_PEEK + ". Default: 10")
  private int count = 10;

  @Override
  protected void run() throws InterruptedException {
    Quantities.requireInRange("--count", count, 1, QueueAdmin.MAX_PEEK);
    QueueAdmin.Description queue = await(admin().queues().peek(name, count));
    RowPrinter printer = output().rowPrinter(COLUMNS);
    for (QueueAdmin.WaitingRecord waiting : queue.waiting()) {
      QueueAdmin.RecordStatus status = waiting.status();
      var partition = new TopicPartition(queue.spec().topic(), waiting.partition());
      try (var scanner = RecordScanner.at(client(), partition, status.offset())) {
        var record = scanner.next(requestTimeout());
        if (record != null) { // Otherwise it has been finished and deleted meanwhile.
          printer.add(
              Arrays.asList(
                  record.partition(),
                  record.offset(),
                  Formats.of(status.state()),
                  status.attempts(),
                  status.until().map(Instant::toString).orElse(null),
                  record.key(),
                  record.value()));
        }
      }
    }
    if (queue.waiting().isEmpty() && output().isTable()) {
      output().message("no waiting records");
    } else {
      printer.finish();
    }
    failIfIncomplete(queue.errors());
  }
}
