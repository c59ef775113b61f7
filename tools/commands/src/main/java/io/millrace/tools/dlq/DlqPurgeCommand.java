package io.millrace.tools.dlq;

import io.millrace.common.TopicPartition;
import io.millrace.inspect.DeadLetters;
import io.millrace.tools.cli.ClientCommand;
import java.util.LinkedHashMap;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code millrace dlq purge}. */
@Command(
    name = "purge",
    description = {
      "Discard open dead letters.",
      "The records are deleted permanently. With --key or --count, they are only marked"
          + " as processed."
    })
final class DlqPurgeCommand extends ClientCommand {
  private static final int MARK_EVERY = 500;

  @Mixin private DeadLetterOptions options;

  @Option(names = "--dry-run", description = "Count the records without changing anything.")
  private boolean dryRun;

  @Override
  protected void run() throws InterruptedException {
    DeadLetters.Selection selection = options.selection(DeadLetters.Selection.ALL);
    String topic = options.topic();
    DeadLetters letters = options.open(client(), requestTimeout());
    boolean all = selection.isAll();
    long purged = all ? letters.open() : mark(letters, selection);
    if (all && !dryRun) {
      for (TopicPartition tp : letters.partitions()) {
        // Use the snapshot's end offset, so that newer dead letters survive.
        await(admin().deleteRecords(tp, letters.end(tp)));
      }
    }
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("topic", topic);
    fields.put(dryRun ? "wouldPurge" : "purged", purged);
    fields.put("open", new DeadLetters(client(), topic, requestTimeout()).open());
    output().fields(fields);
  }

  private long mark(DeadLetters letters, DeadLetters.Selection selection)
      throws InterruptedException {
    DeadLetters.Marker marker = letters.marker();
    long[] count = {0};
    letters.forEachOpen(
        selection,
        letter -> {
          marker.checkCanMark(letter);
          marker.add(letter);
          if (++count[0] % MARK_EVERY == 0 && !dryRun) {
            marker.store();
          }
          return true;
        });
    if (!dryRun) {
      marker.store();
    }
    return count[0];
  }
}
