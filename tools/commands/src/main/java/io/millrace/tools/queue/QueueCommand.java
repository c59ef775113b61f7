package io.millrace.tools.queue;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.QueueAdmin;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.Deletion;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.PartitionSelection;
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
      QueueCommand.Purge.class,
      QueueCommand.Delete.class
    })
public final class QueueCommand {

  @Command(name = "list", description = "List queues with their record counts.")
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

  /** The record to retry or skip. */
  static final class Target {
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
  }

  @Command(
      name = "retry",
      description = "Deliver a failed record again now, with its attempts reset.")
  static final class Retry extends ClientCommand {
    @Mixin private Target target;

    @Override
    protected void run() throws InterruptedException {
      PartitionSelection queue = PartitionSelection.parse(target.argument);
      int partition = queue.partition();
      await(admin().queues().retry(queue.name(), partition, target.offset));
      output().fields(Map.of("retriedOffset", target.offset));
    }
  }

  @Command(
      name = "skip",
      description = {
        "Dead-letter a failed record, so that its key continues.",
        "Discards a dead record that is too large for the dead-letter topic."
      })
  static final class Skip extends ClientCommand {
    @Mixin private Target target;

    @Override
    protected void run() throws InterruptedException {
      PartitionSelection queue = PartitionSelection.parse(target.argument);
      int partition = queue.partition();
      await(admin().queues().skip(queue.name(), partition, target.offset));
      output().fields(Map.of("skippedOffset", target.offset));
    }
  }

  @Command(name = "purge", description = "Discard all unfinished records. They stay in the topic.")
  static final class Purge extends ClientCommand {
    @Parameters(index = "0", paramLabel = "NAME", description = "Queue name.")
    private String name;

    @Override
    protected void run() throws InterruptedException {
      output().fields(Map.of("purged", await(admin().queues().purge(name))));
    }
  }

  @Command(name = "delete", description = "Delete a queue. Its topic and dead letters are kept.")
  static final class Delete extends ClientCommand {
    @Mixin private Deletion deletion;

    @Option(names = "--force", description = "Also if the queue has unfinished records.")
    private boolean force;

    @Override
    protected void run() throws InterruptedException {
      if (deletion.isByPrefix()) {
        deletion.deleteMatching(
            context,
            connect,
            admin ->
                admin
                    .queues()
                    .list()
                    .thenApply(queues -> queues.stream().map(queue -> queue.name()).toList()),
            this::delete);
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
