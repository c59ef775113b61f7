package io.millrace.common;

/** The names of dead-letter topics, which brokers and clients must derive in the same way. */
public final class DeadLetterNames {

  public static final String SUFFIX = ".dlq";

  /** The consumer group whose offsets mark redriven and purged records. It never expires. */
  public static final String PROGRESS_GROUP = "millrace-dlq";

  private DeadLetterNames() {}

  /** Returns the topic for the records of {@code topic} that a consumer group or queue gave up. */
  public static String topic(String topic, String group) {
    return topic + "." + QueueNames.groupOf(group) + SUFFIX;
  }

  public static boolean isDeadLetterTopic(String topic) {
    return topic.endsWith(SUFFIX);
  }
}
