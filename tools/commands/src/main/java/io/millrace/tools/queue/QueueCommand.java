package io.millrace.tools.queue;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueAdmin.Action;
import io.millrace.client.admin.QueueSpec;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.Deletion;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.PartitionSelection;
import io.millrace.tools.cli.Plan;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace queue}. */
@Command(
    name = "queue",
    description = {
      "Create, inspect, change, purge and delete work queues.",
      "A queue leases the records of a topic to any number of consumers; see consume --queue."
    },
    subcommands = {
      CreateQueueCommand.class,
      QueueCommand.ListQueues.class,
      QueueCommand.Describe.class,
      PeekCommand.class,
      AlterQueueCommand.class,
      QueueCommand.Retry.class,
      QueueCommand.Skip.class,
      QueueCommand.Cancel.class,
      QueueCommand.Purge.class,
      QueueCommand.Delete.class
    })
public final class QueueCommand {
  private static final String UNFINISHED = "unfinished records of the queue";

  @Command(name = "list", aliases = "ls", description = "List queues with their record counts.")
  static final class ListQueues extends ClientCommand {
    @Override
    protected void run() throws InterruptedException {
      var calls =
          await(admin().queues().list()).stream()
              .map(spec -> admin().queues().describe(spec.name()))
              .toList();
      List<Map<String, Object>> lines = new ArrayList<>();
      List<String> errors = new ArrayList<>();
      for (var call : calls) {
        QueueAdmin.Description queue = await(call);
        lines.add(QueueFields.summary(queue));
        queue.errors().forEach(error -> errors.add(queue.spec().name() + ", " + error));
      }
      if (lines.isEmpty() && output().isTable()) {
        output().message("no queues");
      } else {
        output().rows(Rows.from(lines));
      }
      failIfIncomplete(errors);
    }
  }

  @Command(
      name = "describe",
      aliases = "info",
      description = {
        "Show a queue's settings and its records by state.",
        "Blocked records wait for an earlier record with their key. Dead records have failed and are"
            + " still in the queue; dead-lettered ones have left it."
      })
  static final class Describe extends ClientCommand {
    @Parameters(index = "0", paramLabel = "NAME", description = "Queue name.")
    private String name;

    @Override
    protected void run() throws InterruptedException {
      QueueAdmin.Description queue = await(admin().queues().describe(name));
      output().fields(QueueFields.details(queue));
      if (queue.spec().blockKeyOnFailure() && queue.counts().dead() > 0) {
        output().message("\nunblock a key with: queue retry|skip " + name + "/P --offset N");
      }
      failIfIncomplete(queue.errors());
    }
  }

  /** A command that changes one record. Its plan comes from the leader that would apply it. */
  abstract static class RecordCommand extends ClientCommand {
    @Parameters(
        index = "0",
        paramLabel = "NAME/P",
        description = "The queue and the record's partition, such as mailer/0.")
    private String argument;

    @Option(
        names = "--offset",
        paramLabel = "N",
        required = true,
        description = "Offset of the record.")
    private long offset;

    @Mixin private DryRun dryRun;

    void run(Action action, String newState, String resultField) throws InterruptedException {
      PartitionSelection queue = PartitionSelection.parse(argument);
      int partition = queue.partition();
      QueueAdmin queues = admin().queues();
      var preview = queues.preview(queue.name(), partition, offset, action);
      var before = preview.thenApply(RecordCommand::describe);
      var after = preview.thenApply(possible -> newState);
      if (!dryRun.stops(context, new Plan().add(argument + "/" + offset, "state", before, after))) {
        await(
            switch (action) {
              case RETRY -> queues.retry(queue.name(), partition, offset);
              case SKIP -> queues.skip(queue.name(), partition, offset);
              case CANCEL -> queues.cancel(queue.name(), partition, offset);
            });
        output().fields(Map.of(resultField, offset));
      }
    }

    private static String describe(QueueAdmin.RecordStatus record) {
      return Formats.of(record.state())
          + (record.attempts() == 0 ? "" : " after " + Formats.count(record.attempts(), "attempt"));
    }
  }

  @Command(
      name = "retry",
      description = "Deliver a failed record again now, with its attempts reset.")
  static final class Retry extends RecordCommand {
    @Override
    protected void run() throws InterruptedException {
      run(Action.RETRY, "due, with its attempts reset", "retriedOffset");
    }
  }

  @Command(
      name = "skip",
      description = {
        "Dead-letter a failed record, so that its key continues.",
        "Discards a dead record that is too large for the dead-letter topic."
      })
  static final class Skip extends RecordCommand {
    @Override
    protected void run() throws InterruptedException {
      run(Action.SKIP, "finished", "skippedOffset");
    }
  }

  @Command(
      name = "cancel",
      description = {
        "Discard one waiting record, without a dead letter.",
        "It counts as purged, and stays in the topic."
      })
  static final class Cancel extends RecordCommand {
    @Override
    protected void run() throws InterruptedException {
      run(Action.CANCEL, "discarded without a dead letter", "cancelledOffset");
    }
  }

  @Command(name = "purge", description = "Discard all unfinished records. They stay in the topic.")
  static final class Purge extends ClientCommand {
    @Parameters(index = "0", paramLabel = "NAME", description = "Queue name.")
    private String name;

    @Mixin private DryRun dryRun;

    @Override
    protected void run() throws InterruptedException {
      if (!dryRun.stops(context, new Plan().add(name, UNFINISHED, unfinished(admin(), name), 0))) {
        output().fields(Map.of("purged", await(admin().queues().purge(name))));
      }
    }
  }

  @Command(
      name = "delete",
      aliases = "rm",
      description = "Delete a queue. Its topic and dead letters are kept.")
  static final class Delete extends ClientCommand {
    @Mixin private Deletion deletion;
    @Mixin private DryRun dryRun;

    @Option(names = "--force", description = "Also if the queue has unfinished records.")
    private boolean force;

    @Override
    protected void run() throws InterruptedException {
      List<String> queues =
          deletion.isByPrefix()
              ? deletion.matching(await(admin().queues().list()).stream().map(QueueSpec::name))
              : List.of(deletion.name());
      var plan = new Plan();
      queues.forEach(queue -> planDeletion(plan, admin(), queue, force));
      if (dryRun.stops(context, plan)) {
        return;
      }
      if (deletion.isByPrefix()) {
        Deletion.deleteAll(context, requestTimeout(), queues, queue -> delete(admin(), queue));
      } else {
        await(delete(admin(), deletion.name()));
        output().fields(Map.of("deleted", deletion.name()));
      }
    }

    private CompletableFuture<Void> delete(Admin admin, String queue) {
      return requireFinished(admin, force ? List.of() : List.of(queue))
          .thenCompose(finished -> admin.queues().delete(queue));
    }
  }

  /** Adds the records that would be discarded with a queue. */
  public static void planDeletion(Plan plan, Admin admin, String queue, boolean force) {
    var before = unfinished(admin, queue);
    plan.add(
        queue,
        UNFINISHED,
        before,
        force ? null : before.thenApply(count -> count.equals(0L) ? null : "needs --force"));
  }

  private static CompletableFuture<Object> unfinished(Admin admin, String queue) {
    return admin
        .queues()
        .describe(queue)
        .thenApply(
            found ->
                found.errors().isEmpty()
                    ? found.counts().unfinished()
                    : "at least " + found.counts().unfinished());
  }

  /** Returns a future that fails if deleting the queues might discard unfinished records. */
  public static CompletableFuture<Void> requireFinished(Admin admin, List<String> queues) {
    return CompletableFuture.allOf(
        queues.stream()
            .map(queue -> admin.queues().describe(queue).thenAccept(QueueCommand::requireFinished))
            .toArray(CompletableFuture<?>[]::new));
  }

  private static void requireFinished(QueueAdmin.Description queue) {
    long unfinished = queue.counts().unfinished();
    if (unfinished > 0 || !queue.errors().isEmpty()) {
      String state =
          unfinished > 0
              ? "has " + Formats.count(unfinished, "unfinished record")
              : "may have unfinished records (" + queue.errors().get(0) + ")";
      throw new MillraceException(
          ErrorCode.REJECTED,
          "queue %s of topic %s %s; let its workers finish, or use --force"
              .formatted(queue.spec().name(), queue.spec().topic(), state));
    }
  }
}
