package io.millrace.tools.queue;

import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueChange;
import io.millrace.inspect.Formats;
import io.millrace.tools.cli.ClientCommand;
import io.millrace.tools.cli.CommandException;
import io.millrace.tools.cli.UsageException;
import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace queue alter}. */
@Command(
    name = "alter",
    description = {
      "Change a queue's lease, attempts, backoff or TTL.",
      "The queue keeps its records, and its consumers keep running."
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

  @Option(names = "--force", description = "Also if the new TTL may discard unfinished records.")
  private boolean force;

  @Override
  protected void run() throws InterruptedException {
    var change =
        new QueueChange(
            Optional.ofNullable(lease),
            Optional.ofNullable(maxAttempts),
            Optional.ofNullable(initialBackoff),
            Optional.ofNullable(maxBackoff),
            Optional.ofNullable(ttl),
            Optional.ofNullable(deadLetterExpired));
    if (change.equals(QueueChange.builder().build())) {
      throw new UsageException("give a setting to change, such as --max-attempts 10");
    }
    if (ttl != null && !ttl.isZero() && !force) {
      checkTtl(await(admin().queues().describe(name)));
    }
    output().fields(QueueFields.settings(await(admin().queues().alter(name, change))));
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
