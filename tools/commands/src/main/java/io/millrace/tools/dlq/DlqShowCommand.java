package io.millrace.tools.dlq;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.inspect.DeadLetters;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.Output.RowPrinter;
import java.time.Instant;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code millrace dlq show}. */
@Command(name = "show", description = "Show the open records of a dead-letter topic.")
final class DlqShowCommand extends ClientCommand {

  private static final int DEFAULT_LIMIT = 20;

  @Mixin private DeadLetterOptions options;

  @Option(names = "--stack", description = "Include the stack trace of the last failure.")
  private boolean stack;

  @Override
  protected void run() throws InterruptedException {
    DeadLetters.Selection selection = options.selection(DEFAULT_LIMIT);
    DeadLetters letters = options.open(client(), requestTimeout());
    var columns =
        new ArrayList<>(
            List.of(
                "letter",
                "origin",
                "key",
                "value",
                "attempts",
                "kind",
                "firstFailure",
                "lastFailure",
                "reason"));
    // Stack traces do not fit in table cells.
    boolean stacksBelowTable = stack && output().isTable();
    var stacks = new LinkedHashMap<String, String>();
    boolean stackColumn = stack && !stacksBelowTable;
    if (stackColumn) {
      columns.add("stack");
    }
    RowPrinter printer = output().rowPrinter(columns);
    letters.forEachOpen(
        selection,
        letter -> {
          printer.add(row(letter, stackColumn));
          if (stacksBelowTable && stack(letter) != null) {
            stacks.put(letter.partition() + ":" + letter.offset(), stack(letter));
          }
          return true;
        });
    long shown = printer.finish();
    stacks.forEach((letter, text) -> output().message("\n" + letter + "  " + text));
    output().message(shown + " of " + letters.open() + " open dead letters");
  }

  private static List<Object> row(ConsumerRecord<byte[], byte[]> letter, boolean withStack) {
    FailureHeaders h = FailureHeaders.of(letter);
    var line = new ArrayList<Object>();
    line.add(letter.partition() + ":" + letter.offset());
    line.add(
        h == null ? null : h.originTopic() + "/" + h.originPartition() + "/" + h.originOffset());
    line.add(letter.key());
    line.add(letter.value());
    line.add(h == null ? null : h.attempts());
    line.add(h == null ? null : h.kind().toString());
    line.add(h == null ? null : time(h.firstFailureMillis()));
    line.add(h == null ? null : time(h.lastFailureMillis()));
    line.add(h == null ? null : h.reason());
    if (withStack) {
      line.add(stack(letter));
    }
    return line;
  }

  private static @Nullable String stack(ConsumerRecord<byte[], byte[]> letter) {
    FailureHeaders headers = FailureHeaders.of(letter);
    return headers == null || headers.stack() == null ? null : headers.stack().strip();
  }

  private static @Nullable String time(long millis) {
    return millis == 0 ? null : Instant.ofEpochMilli(millis).toString();
  }
}
