package io.millrace.tools.topic;

import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.TopicDescription;
import io.millrace.inspect.Formats;
import io.millrace.protocol.topic.SegmentDefaults;
import java.util.ArrayList;
import java.util.List;

/** Describes a topic's retention for {@code topic describe}. */
final class RetentionSummary {

  /** Allows for log time granularity, the retention check interval and commit latency. */
  private static final long SLACK_MILLIS = 3000;

  private RetentionSummary() {}

  static String of(TopicDescription topic) {
    return topic.cleanupPolicy() == CleanupPolicy.DELETE
        ? retention(topic)
        : "compacted to the latest record of each key; " + retention(topic);
  }

  private static String retention(TopicDescription topic) {
    List<String> limits = new ArrayList<>();
    long millis = topic.retention().toMillis();
    if (millis != 0) {
      String delay = Formats.millis(SegmentDefaults.millisFor(millis) + SLACK_MILLIS);
      limits.add("deleted after " + Formats.millis(millis) + ", with a delay of up to " + delay);
    }
    if (topic.retentionBytes() != 0) {
      limits.add(
          "deleted oldest first when a partition exceeds %s, keeping at least four fifths of that"
              .formatted(Formats.bytes(topic.retentionBytes())));
    }
    return limits.isEmpty()
        ? "kept until deleted with `topic delete-records` or `topic delete`"
        : String.join("; ", limits);
  }
}
