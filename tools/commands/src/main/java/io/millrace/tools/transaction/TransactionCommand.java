package io.millrace.tools.transaction;

import io.millrace.client.admin.TransactionAdmin;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.BaseCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.ConnectOptions;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.Output.Rows;
import io.millrace.tools.cli.Plan;
import java.util.List;
import java.util.Map;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace transaction}. Each annotated method is a subcommand. */
@Command(name = "transaction", description = "List and abort transactions.")
public final class TransactionCommand extends BaseCommand {

  @Command(
      name = "list",
      aliases = "ls",
      description = "List unfinished transactions. They hold back the readers of their partitions.")
  void list(
      @Option(names = "--all", description = "Also list idle transactional ids.") boolean all,
      @Mixin ConnectOptions connect)
      throws InterruptedException {
    var found =
        connect.call(
            context, admin -> all ? admin.transactions().listAll() : admin.transactions().list());
    var rows =
        Rows.of(
            "id",
            "state",
            "owner",
            "producerId",
            "epoch",
            "ageMillis",
            "timeoutMillis",
            "partitions");
    for (TransactionAdmin.Description each : found) {
      rows.add(
          each.id(),
          Formats.of(each.state()),
          each.owner().isEmpty() ? null : each.owner(),
          each.producerId(),
          each.epoch(),
          each.age().toMillis(),
          each.timeout().toMillis(),
          each.partitions().stream().map(p -> p.topic() + "/" + p.partition()).toList());
    }
    output().rows(rows);
  }

  @Command(
      name = "abort",
      description = "Abort an open transaction, as its timeout would. Its producer's commit fails.")
  void abort(
      @Parameters(paramLabel = "ID", description = "Transactional id.") String id,
      @Mixin DryRun dryRun,
      @Mixin ConnectOptions connect)
      throws InterruptedException {
    var open =
        connect.call(context, admin -> admin.transactions().list()).stream()
            .filter(each -> each.id().equals(id) && each.state() == TransactionAdmin.State.OPEN)
            .findAny();
    if (open.isEmpty() && dryRun.isSet()) {
      throw new CommandException("%s has no open transaction; see `transaction list`", id);
    }
    var plan = new Plan();
    for (var partition : open.map(TransactionAdmin.Description::partitions).orElse(List.of())) {
      plan.add(id, "transaction in " + Formats.partition(partition), "open", "aborted");
    }
    if (!dryRun.stops(context, plan)) {
      connect.call(context, admin -> admin.transactions().abort(id));
      output().fields(Map.of("aborted", id));
    }
  }
}
