package io.millrace.tools.dlq;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.tools.cli.UsageException;
import java.util.Arrays;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** The options that select dead letters, shared by show, redrive and purge. */
final class DeadLetterOptions {

  @Parameters(paramLabel = "TOPIC", description = "Dead-letter topic, named TOPIC.GROUP.dlq.")
  private String topic;

  @Option(names = "--key", paramLabel = "KEY", description = "Select only records with this key.")
  private String key;

  @Option(
      names = "--count",
      paramLabel = "N",
      description =
          "Maximum number of records, oldest first in each partition. Default: all, or 20 for"
              + " show")
  private Long limit;

  /** Selects up to {@code maxRecords} records with one key, or with any key if it is null. */
  record Selection(String keyOrNull, long maxRecords) {
    static final long ALL = Long.MAX_VALUE;

    boolean isAll() {
      return keyOrNull == null && maxRecords == ALL;
    }

    boolean matches(ConsumerRecord<byte[], byte[]> letter) {
      return keyOrNull == null || Arrays.equals(keyOrNull.getBytes(UTF_8), letter.key());
    }
  }

  String topic() {
    return topic;
  }

  /** Returns the selection, limited to {@code maxRecords} if {@code --count} is absent. */
  Selection selection(long maxRecords) {
    // Zero must not mean "all": a script that computes a limit of 0 would purge everything.
    if (limit != null && limit < 1) {
      throw new UsageException("--count " + limit + " is below 1; omit it to use the default");
    }
    return new Selection(key, limit == null ? maxRecords : limit);
  }
}
