package io.millrace.tools.records;

import io.millrace.client.producer.Priority;
import io.millrace.client.producer.ProducerRecord;
import java.time.Duration;
import picocli.CommandLine.Option;

/** The options of {@code produce} that queues interpret. */
final class DeliveryOptions {
  @Option(
      names = "--delay",
      paramLabel = "TIME",
      description = "Hide each record from queues for this long, at most 30 days.")
  private Duration delay;

  @Option(
      names = "--ttl",
      paramLabel = "TIME",
      description = "Expire each record in queues this long after it is stored.")
  private Duration ttl;

  @Option(
      names = "--priority",
      paramLabel = "LEVEL",
      description = "Priority in queues: high, normal or low. Default: normal")
  private Priority priority;

  @Option(
      names = "--message-id",
      paramLabel = "ID",
      description =
          "Message id of all records. A queue with --dedup-window delivers only the first.")
  private String messageId;

  <K, V> ProducerRecord<K, V> applyTo(ProducerRecord<K, V> record) {
    ProducerRecord<K, V> result = ttl == null ? record : record.withTtl(ttl);
    result = delay == null ? result : result.withDelay(delay);
    result = priority == null ? result : result.withPriority(priority);
    return messageId == null ? result : result.withMessageId(messageId);
  }
}
