package io.millrace.tools.dlq;

import io.millrace.inspect.DeadLetters;
import io.millrace.inspect.Formats;
import io.millrace.inspect.Redrive;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Progress;
import io.millrace.tools.cli.Quantities;
import io.millrace.tools.cli.Throttler;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicBoolean;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;

/** {@code millrace dlq redrive}. */
@Command(
    name = "redrive",
    description = {
      "Send dead letters back for processing, oldest first and in order for each key.",
      "Records are appended to their original partition with a header that makes other groups skip"
          + " them. The command sends a few, and continues only as they are processed.",
      "Exits with 1 if a record fails again, or if none finishes within --request-timeout."
    })
final class DlqRedriveCommand extends ClientCommand {

  @Mixin private DeadLetterOptions options;

  @Option(
      names = "--to",
      paramLabel = "TOPIC",
      description =
          "Topic for records without failure headers. All of its groups process them, and the"
              + " command waits for none. Default: they stay open")
  private String defaultTarget;

  @Option(
      names = "--rate",
      paramLabel = "N",
      description = "Maximum records per second. Default: as fast as they are processed")
  private double rate;

  @Option(
      names = "--no-wait",
      description =
          "Send all records without waiting for their outcome, as for a stopped consumer.")
  private boolean noWait;

  @Mixin private DryRun dryRun;

  @Override
  protected void run() throws InterruptedException {
    Quantities.requireAtLeast("--rate", rate, 0.0);
    DeadLetters.Selection selection = options.selection(DeadLetters.Selection.ALL);
    String topic = options.topic();
    DeadLetters letters = options.open(client(), requestTimeout());

    var redrive = new Redrive(client(), letters, defaultTarget, !noWait, requestTimeout());
    if (dryRun.stops(progress())) {
      show(redrive.plan(selection));
      return;
    }
    var ending = new AtomicBoolean();
    context.onSignal(() -> ending.set(true), requestTimeout());
    Redrive.Result result =
        redrive.run(selection, new Pace(new Throttler(rate), progress(), ending));
    progress().clear();
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("topic", topic);
    fields.put("redriven", result.sent());
    fields.put("processed", noWait ? null : result.processed());
    fields.put("failedAgain", noWait ? null : result.failedAgain());
    fields.put("skipped", result.skipped());
    fields.put("stopped", result.stopped());
    fields.put("open", new DeadLetters(client(), topic, requestTimeout()).open());
    output().fields(fields);
    if (result.problem() != null) {
      boolean unanswered =
          !noWait && result.stopped() && result.processed() + result.failedAgain() == 0;
      throw new CommandException(
          "%s%s", result.problem(), unanswered ? ". For a stopped consumer, add --no-wait" : "");
    }
  }

  private record Pace(Throttler throttler, Progress progress, AtomicBoolean ending)
      implements Redrive.Listener {
    @Override
    public boolean beforeSend(long sent, long processed) throws InterruptedException {
      throttler.await();
      return waiting(sent, processed);
    }

    @Override
    public boolean waiting(long sent, long processed) {
      if (progress.due()) {
        progress.show(Formats.count(sent, "record") + " sent, " + processed + " processed");
      }
      return !ending.get();
    }

    @Override
    public void sendingTo(String topic) {
      progress.step("redriving to " + topic);
    }

    @Override
    public void skipped(String text) {
      progress.step("skipped " + text);
    }
  }

  private void show(Redrive.Plan plan) {
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("topic", options.topic());
    fields.put("wouldRedrive", plan.targets().values().stream().mapToLong(count -> count).sum());
    fields.put("wouldSkip", plan.skipped());
    plan.targets().forEach((target, count) -> fields.put("to " + target, count));
    output().fields(fields);
    if (plan.withoutOrigin() > 0 && defaultTarget == null) {
      progress().step("records without failure headers stay open, unless --to names a topic");
    }
  }
}
