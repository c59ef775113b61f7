package io.millrace.tools.dlq;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.tools.cli.UsageException;
import java.util.Arrays;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Which letters: the same for every command that takes some. */
final class DeadLetterOptions {

  @Parameters(paramLabel = "TOPIC", description = "The dead-letter topic, TOPIC.GROUP.dlq")
  private String topic;

  @Option(names = "--key", paramLabel = "KEY", description = "Only letters of this key")
  private String key;

  @Option(
      names = "--limit",
      paramLabel = "N",
      description = "At most so many, the oldest of each partition first. Default: all; show: 20")
  private Long limit;

  /**
   * @param keyOrNull null: of every key
   * @param maxRecords at least 1
   */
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

  /**
   * @param maxRecords when nobody says otherwise
   */
  Selection selection(long maxRecords) {
    // Not "0 means all": a script that has counted to 0 would purge everything.
    if (limit != null && limit < 1) {
      throw new UsageException("--limit " + limit + " is below 1; leave it out for the default");
    }
    return new Selection(key, limit == null ? maxRecords : limit);
  }
}
