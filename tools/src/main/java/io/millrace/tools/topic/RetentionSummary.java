package io.millrace.tools.topic;

import io.millrace.client.admin.TopicDescription;
import io.millrace.tools.cli.Formats;

/** How long a topic keeps its records, in words. */
final class RetentionSummary {

  /** Exactness of log time, the look for what may go, and a majority's answer; see the docs. */
  private static final long SLACK_MILLIS = 3000;

  private RetentionSummary() {}

  static String of(TopicDescription topic) {
    String age =
        topic.retention().toMillis() == 0
            ? ""
            : "go when they are older than "
                + Formats.millis(topic.retention().toMillis())
                + ", at most "
                + Formats.millis(topic.segmentAge().toMillis() + SLACK_MILLIS)
                + " later";
    String size =
        topic.retentionBytes() == 0
            ? ""
            : "go, the oldest first, when a partition holds more than "
                + Formats.bytes(topic.retentionBytes())
                + "; at least four fifths of that stay";
    if (age.isEmpty() && size.isEmpty()) {
      return "stay until they are deleted with `topic delete-records`, or with the topic";
    }
    return age.isEmpty() || size.isEmpty() ? age + size : age + "; " + size;
  }
}
