package io.millrace.inspect;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.admin.TopicDescription;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.TopicPartition;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletionException;
import java.util.stream.Collectors;

/** Blocking offset lookups. */
public final class Offsets {
  private Offsets() {}

  public static List<TopicPartition> partitions(TopicDescription topic) {
    return topic.partitions().stream()
        .map(partition -> new TopicPartition(topic.name(), partition.partition()))
        .toList();
  }

  /** Rejects an offset that a broker would reject, with the code OFFSET_OUT_OF_RANGE. */
  public static void checkAtMost(TopicPartition partition, long offset, long end) {
    if (offset > end) {
      throw new MillraceException(
          ErrorCode.OFFSET_OUT_OF_RANGE,
          "%s: offset %s is above the end of the log, %s".formatted(partition, offset, end));
    }
  }

  /** Looks up an offset in each partition, within the client's request timeout. */
  public static Map<TopicPartition, Long> list(
      MillraceClient client, List<TopicPartition> partitions, OffsetSpec spec) {
    try {
      return client.admin().listOffsets(partitions, spec).join().entrySet().stream()
          .collect(Collectors.toMap(Map.Entry::getKey, entry -> entry.getValue().offset()));
    } catch (CompletionException e) {
      throw e.getCause() instanceof MillraceException cause ? cause : e;
    }
  }
}
