package io.millrace.tools.dlq;

import picocli.CommandLine.Command;

/** {@code millrace dlq}. */
@Command(
    name = "dlq",
    description = {
      "Inspect, redrive and purge records that a consumer group or queue failed to process.",
      "Dead letters are stored in topics named TOPIC.GROUP.dlq, with the failure in their"
          + " headers."
    },
    subcommands = {
      DlqListCommand.class,
      DlqShowCommand.class,
      DlqRedriveCommand.class,
      DlqPurgeCommand.class
    })
public final class DlqCommand {}
