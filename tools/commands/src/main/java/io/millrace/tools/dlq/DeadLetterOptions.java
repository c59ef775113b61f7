package io.millrace.tools.dlq;

import io.millrace.client.MillraceClient;
import io.millrace.client.internal.util.Checks;
import io.millrace.common.MillraceException;
import io.millrace.inspect.DeadLetters;
import io.millrace.tools.cli.UsageException;
import io.millrace.tools.topic.Topics;
import java.time.Duration;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The options that select dead letters, shared by show, redrive and purge. */
final class DeadLetterOptions {

  @Parameters(paramLabel = "TOPIC", description = "Dead-letter topic, named TOPIC.GROUP.dlq.")
  private String topic;

  @Option(
      names = {"-k", "--key"},
      paramLabel = "KEY",
      description = "Select only records with this key.")
  private String key;

  @Option(
      names = {"-n", "--count"},
      paramLabel = "N",
      description =
          "Maximum number of records, oldest first in each partition. Default: all, or 20 for"
              + " show")
  private Long limit;

  String topic() {
    return topic;
  }

  /** Takes a snapshot of the topic. The error for an unknown one lists similar names. */
  DeadLetters open(MillraceClient client, Duration timeout) throws InterruptedException {
    Checks.topicName(topic);
    try {
      return new DeadLetters(client, topic, timeout);
    } catch (MillraceException e) {
      throw Topics.explained(e, client.admin(), topic, timeout);
    }
  }

  /** Returns the selection, limited to {@code maxRecords} if {@code --count} is absent. */
  DeadLetters.Selection selection(long maxRecords) {
    // Zero must not mean "all": a script that computes a limit of 0 would purge everything.
    if (limit != null && limit < 1) {
      throw new UsageException("--count " + limit + " is below 1; omit it to use the default");
    }
    return new DeadLetters.Selection(key, limit == null ? maxRecords : limit);
  }
}
