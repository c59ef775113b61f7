package io.millrace.tools.queue;

import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueChange;
import io.millrace.client.admin.QueueSpec;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.DryRun;
import io.millrace.tools.cli.UsageException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace queue alter}. */
@Command(
    name = "alter",
    description = {
      "Change a queue's settings, and show their old and new values.",
      "The queue keeps its records, and its consumers keep running.",
      "New patterns replace those for the key, or for the same header. They apply to later records: waiting jobs stay, and filtered records do not return."
    })
final class AlterQueueCommand extends ClientCommand {
  @Parameters(index = "0", paramLabel = "NAME", description = "Queue name.")
  private String name;

  @Option(
      names = "--lease",
      paramLabel = "TIME",
      description = "Visibility timeout of later deliveries.")
  private Duration lease;

  @Option(
      names = "--max-attempts",
      paramLabel = "N",
      description = "Failed attempts before a record is dead-lettered.")
  private Integer maxAttempts;

  @Option(
      names = "--backoff",
      paramLabel = "TIME",
      description = "Delay before the first retry; it then doubles.")
  private Duration initialBackoff;

  @Option(names = "--max-backoff", paramLabel = "TIME", description = "Maximum retry delay.")
  private Duration maxBackoff;

  @Option(
      names = "--ttl",
      paramLabel = "TIME",
      description =
          "Expire records, also existing ones, this long after they become due; 0s: never.")
  private Duration ttl;

  @Option(
      names = "--dead-letter-expired",
      negatable = true,
      description = "Whether to dead-letter expired records.")
  private Boolean deadLetterExpired;

  @Option(
      names = "--ordered",
      negatable = true,
      description = "Whether to deliver the records of each key in order.")
  private Boolean ordered;

  @Option(
      names = "--block-key",
      negatable = true,
      description = "Whether a failed record of an ordered queue blocks its key.")
  private Boolean blockKey;

  @Option(
      names = "--dedup-window",
      paramLabel = "TIME",
      description = "Skip later records whose message-id was accepted within this time; 0s: off.")
  private Duration dedupWindow;

  @Mixin private FilterOptions filters;

  @Option(names = "--no-filters", description = "Remove all existing filters.")
  private boolean noFilters;

  @Mixin private DryRun dryRun;

  @Option(names = "--force", description = "Also if the new TTL may discard unfinished records.")
  private boolean force;

  @Override
  protected void run() throws InterruptedException {
    if (change(List.of()).equals(QueueChange.builder().build())) {
      throw new UsageException("give a setting to change, such as --max-attempts 10");
    }
    QueueAdmin queues = admin().queues();
    QueueSpec old = await(queues.preview(name, QueueChange.builder().build()));
    QueueChange change = change(noFilters ? List.of() : old.filters());
    QueueSpec planned = await(queues.preview(name, change));
    if (ttl != null && !ttl.isZero() && !force) {
      checkTtl(await(queues.describe(name)));
    }
    output().fields(QueueFields.changes(old, planned));
    if (!dryRun.stops(progress())) {
      await(queues.alter(name, change));
    }
  }

  private QueueChange change(List<QueueSpec.Filter> existing) {
    boolean setsFilters = noFilters || !filters.appliedTo(List.of()).isEmpty();
    return new QueueChange(
        Optional.ofNullable(lease),
        Optional.ofNullable(maxAttempts),
        Optional.ofNullable(initialBackoff),
        Optional.ofNullable(maxBackoff),
        Optional.ofNullable(ttl),
        Optional.ofNullable(deadLetterExpired),
        Optional.ofNullable(ordered),
        Optional.ofNullable(blockKey),
        Optional.ofNullable(dedupWindow),
        setsFilters ? Optional.of(filters.appliedTo(existing)) : Optional.empty());
  }

  /** Rejects a shorter TTL that would discard a backlog at once, as 1m typed for 1d would. */
  private void checkTtl(QueueAdmin.Description queue) {
    Duration current = queue.spec().ttl();
    boolean shortens = current.isZero() || ttl.compareTo(current) < 0;
    boolean keepsExpired =
        Objects.requireNonNullElse(deadLetterExpired, queue.spec().deadLetterExpired());
    boolean mayExpire = queue.counts().oldestAge().compareTo(ttl) >= 0 || !queue.errors().isEmpty();
    if (shortens && mayExpire && !keepsExpired) {
      throw new CommandException(
          "queue %s may have unfinished records older than %s, which this TTL would discard; add --dead-letter-expired or --force",
          name, Formats.millis(ttl.toMillis()));
    }
  }
}
