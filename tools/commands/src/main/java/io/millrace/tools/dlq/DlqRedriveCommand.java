package io.millrace.tools.dlq;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.GroupAdmin;
import io.millrace.inspect.DeadLetters;
import io.millrace.inspect.Formats;
import io.millrace.inspect.Redrive;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Throttler;
import io.millrace.tools.cli.UsageException;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code millrace dlq redrive}. */
@Command(
    name = "redrive",
    description = {
      "Send dead letters back for processing, oldest first and in order for each key.",
      "Records are appended to their original topic with a header that makes other groups skip"
          + " them. The command stops if too many fail again."
    })
final class DlqRedriveCommand extends ClientCommand {

  @Mixin private DeadLetterOptions options;

  @Option(
      names = "--rate",
      paramLabel = "N",
      defaultValue = "100",
      description = "Records per second, or 0 for no limit. Default: 100")
  private double rate;

  @Option(
      names = "--stop-at",
      paramLabel = "PERCENT",
      defaultValue = "10",
      description =
          "Stop when this percentage of the sent records, and at least 5, have failed"
              + " again. Default: 10")
  private double stopAt;

  @Mixin private DryRun dryRun;

  @Override
  protected void run() throws InterruptedException {
    if (!(rate >= 0) || !(stopAt > 0 && stopAt <= 100)) {
      throw new UsageException(
          "--rate "
              + rate
              + ", --stop-at "
              + stopAt
              + ": --rate must be 0 or more, and --stop-at must be above 0 and at most 100");
    }
    DeadLetters.Selection selection = options.selection(DeadLetters.Selection.ALL);
    String topic = options.topic();
    DeadLetters letters = options.open(client(), requestTimeout());

    var redrive = new Redrive(client(), letters, stopAt / 100, requestTimeout());
    if (dryRun.stops(progress())) {
      dryRun(letters, selection, redrive);
      return;
    }
    Redrive.Result result = redrive.run(selection, new Pace(new Throttler(rate), progress()));
    progress().clear();
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("topic", topic);
    fields.put("redriven", result.sent());
    fields.put("failedAgain", result.returned());
    fields.put("skipped", result.skipped());
    fields.put("stopped", result.stopped());
    List<String> emptyGroups = result.sent() == 0 ? List.of() : emptyGroups(client(), result);
    fields.put("groupsWithoutMembers", emptyGroups);
    fields.put("open", new DeadLetters(client(), topic, requestTimeout()).open());
    output().fields(fields);
    if (!emptyGroups.isEmpty()) {
      output()
          .message(
              "the records are waiting in "
                  + String.join(", ", result.targets())
                  + ": group "
                  + String.join(", ", emptyGroups)
                  + " has no members; start a consumer to process them");
    }
    if (result.skipped() > 0) {
      throw new CommandException(
          "%s could not be redriven, starting with %s. Inspect what is left with 'dlq show', and remove it with 'dlq purge'",
          Formats.count(result.skipped(), "dead letter"), result.firstSkipped());
    }
    failIf(result.stopped());
  }

  private record Pace(Throttler throttler, Progress progress) implements Redrive.Listener {
    @Override
    public boolean beforeSend(long sent, long returned) throws InterruptedException {
      if (progress.due()) {
        progress.show(Formats.count(sent, "record") + " sent, " + returned + " failed again");
      }
      throttler.await();
      return true;
    }

    @Override
    public void skipped(String text) {
      progress.step("skipped " + text);
    }
  }

  /** Returns the consumer groups that have redriven records but no members. */
  private List<String> emptyGroups(MillraceClient client, Redrive.Result result)
      throws InterruptedException {
    GroupAdmin.Listing listing = await(client.admin().groups().list());
    Set<String> idleGroups =
        listing.groups().stream()
            .filter(group -> group.members() == 0)
            .map(GroupAdmin.Group::name)
            .collect(Collectors.toSet());
    // An incomplete listing does not prove that a group is empty.
    return listing.brokerErrors().isEmpty()
        ? result.groups().stream().filter(idleGroups::contains).toList()
        : List.of();
  }

  private void dryRun(DeadLetters letters, DeadLetters.Selection selection, Redrive redrive)
      throws InterruptedException {
    Map<String, Object> targets = new TreeMap<>();
    long[] count = {0};
    long[] forged = {0};
    letters.forEachOpen(
        selection,
        letter -> {
          if (redrive.isForged(letter)) {
            forged[0]++;
          } else {
            count[0]++;
            targets.merge(redrive.target(letter), 1L, (a, b) -> (Long) a + (Long) b);
          }
          return true;
        });
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("topic", letters.topic());
    fields.put("wouldRedrive", count[0]);
    fields.put("wouldSkip", forged[0]);
    targets.forEach((target, letterCount) -> fields.put("to " + target, letterCount));
    output().fields(fields);
  }
}
