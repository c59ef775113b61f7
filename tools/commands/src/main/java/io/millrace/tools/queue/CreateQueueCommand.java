package io.millrace.tools.queue;

import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.tools.cli.ClientCommand;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code millrace queue create}. */
@Command(
    name = "create",
    description = {
      "Create a queue on an existing topic, and its dead-letter topic TOPIC.NAME.dlq.",
      "A filter pattern consists of words separated by dots; * matches one word and # any number."
          + " Patterns for the key, or for one header, are alternatives."
    })
final class CreateQueueCommand extends ClientCommand {
  enum Start {
    earliest,
    latest
  }

  @Parameters(index = "0", paramLabel = "NAME", description = "Queue name.")
  private String name;

  @Option(
      names = {"-t", "--topic"},
      paramLabel = "TOPIC",
      required = true,
      description = "Topic to consume.")
  private String topic;

  @Option(
      names = "--from",
      paramLabel = "START",
      defaultValue = "earliest",
      description = "earliest or latest. Default: ${DEFAULT-VALUE}")
  private Start from;

  @Option(
      names = "--lease",
      paramLabel = "TIME",
      defaultValue = "30s",
      description = "Visibility timeout of a delivered record. Default: ${DEFAULT-VALUE}")
  private Duration lease;

  @Option(
      names = "--max-attempts",
      paramLabel = "N",
      defaultValue = "7",
      description = "Failed attempts before a record is dead-lettered. Default: ${DEFAULT-VALUE}")
  private int maxAttempts;

  @Option(
      names = "--backoff",
      paramLabel = "TIME",
      defaultValue = "1s",
      description = "Delay before the first retry; it then doubles. Default: ${DEFAULT-VALUE}")
  private Duration backoff;

  @Option(
      names = "--max-backoff",
      paramLabel = "TIME",
      description = "Maximum retry delay. Default: 5m, or --backoff if that is longer")
  private Duration maxBackoff;

  @Option(names = "--ordered", description = "Deliver the records of each key in order.")
  private boolean ordered;

  @Option(
      names = "--block-key",
      description = "With --ordered: a failed record blocks its key until queue retry or skip.")
  private boolean blockKey;

  @Option(
      names = "--ttl",
      paramLabel = "TIME",
      description = "Expire records this long after they become due. Default: never")
  private Duration ttl = Duration.ZERO;

  @Option(names = "--dead-letter-expired", description = "Dead-letter expired records.")
  private boolean deadLetterExpired;

  @Option(
      names = "--dedup-window",
      paramLabel = "TIME",
      description = "Skip records whose message-id was accepted within this time. Default: off")
  private Duration dedupWindow = Duration.ZERO;

  @Mixin private FilterOptions filters;

  @Option(
      names = "--if-not-exists",
      description =
          "Keep an existing queue as it is. Fails only if it has another topic, order or filter.")
  private boolean ifNotExists;

  @Override
  protected void run() throws InterruptedException {
    if (maxBackoff == null) {
      maxBackoff = Collections.max(List.of(backoff, QueueSpec.of(name, topic).maxBackoff()));
    }
    QueueSpec.Builder spec =
        QueueSpec.builder(name, topic)
            .startAtLatest(from == Start.latest)
            .lease(lease)
            .maxAttempts(maxAttempts)
            .backoff(backoff, maxBackoff)
            .ordered(ordered)
            .blockKeyOnFailure(blockKey)
            .ttl(ttl)
            .deadLetterExpired(deadLetterExpired)
            .dedupWindow(dedupWindow);
    for (QueueSpec.Filter filter : filters.appliedTo(List.of())) {
      spec.filterHeader(filter.header(), filter.patterns().toArray(String[]::new));
    }
    QueueAdmin.Description created =
        await(
            ifNotExists
                ? admin().declareQueue(spec.build())
                : admin().queues().create(spec.build()));
    output().fields(QueueFields.settings(created.spec()));
    failIfIncomplete(created.errors());
  }
}
