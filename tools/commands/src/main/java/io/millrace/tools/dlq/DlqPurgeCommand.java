package io.millrace.tools.dlq;

import io.millrace.common.TopicPartition;
import io.millrace.inspect.DeadLetters;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Plan;
import java.util.LinkedHashMap;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** {@code millrace dlq purge}. */
@Command(
    name = "purge",
    description = {
      "Discard open dead letters.",
      "The records are deleted permanently. With --key or --count, they are only marked"
          + " as processed."
    })
final class DlqPurgeCommand extends ClientCommand {

  @Mixin private DeadLetterOptions options;

  @Mixin private DryRun dryRun;

  @Override
  protected void run() throws InterruptedException {
    DeadLetters.Selection selection = options.selection(DeadLetters.Selection.ALL);
    String topic = options.topic();
    DeadLetters letters = options.open(client(), requestTimeout());
    boolean all = selection.isAll();
    long open = letters.open();
    long purged = all ? open : select(letters, selection);
    var plan = new Plan().add(topic, "open dead letters", open, open - purged);
    if (all) {
      plan.add(topic, "records", letters.stored(), 0);
    }
    if (dryRun.stops(context, plan)) {
      return;
    }

    if (all) {
      letters.marker().requireUnclaimed(); // Making a claim would need room on the disk.
      for (TopicPartition tp : letters.partitions()) {
        // Use the snapshot's end offset, so that newer dead letters survive.
        await(admin().deleteRecords(tp, letters.end(tp)));
      }
    } else {
      letters.marker().claim().close();
    }
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("topic", topic);
    fields.put("purged", purged);
    fields.put("open", new DeadLetters(client(), topic, requestTimeout()).open());
    output().fields(fields);
  }

  /** Adds the selected records to the marker without storing it, and returns their number. */
  private static long select(DeadLetters letters, DeadLetters.Selection selection)
      throws InterruptedException {
    DeadLetters.Marker marker = letters.marker();
    long[] count = {0};
    letters.forEachOpen(
        selection,
        letter -> {
          marker.checkCanMark(letter);
          marker.add(letter);
          count[0]++;
          return true;
        });

    return count[0];
  }
}
