package io.millrace.tools.topic;

import io.millrace.client.admin.CleanupPolicy;
import io.millrace.client.admin.TopicDescription;
import io.millrace.inspect.Formats;
import io.millrace.protocol.topic.SegmentDefaults;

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
    String age =
        topic.retention().toMillis() == 0
            ? ""
            : "deleted after "
                + Formats.millis(topic.retention().toMillis())
                + ", with a delay of up to "
                + Formats.millis(
                    SegmentDefaults.millisFor(topic.retention().toMillis()) + SLACK_MILLIS);
    String size =
        topic.retentionBytes() == 0
            ? ""
            : "deleted oldest first when a partition exceeds "
                + Formats.bytes(topic.retentionBytes())
                + ", keeping at least four fifths of that";
    if (age.isEmpty() && size.isEmpty()) {
      return "kept until deleted with `topic delete-records` or `topic delete`";
    }
    return age.isEmpty() || size.isEmpty() ? age + size : age + "; " + size;
  }
}
