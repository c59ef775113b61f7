package io.millrace.common;

/**
 * The names of queues. A queue has one topic, but a Kafka share group can read several. Its first
 * queue is named {@code GROUP}, and each further one {@code GROUP@TOPIC}. All of them use the
 * group's name in ACLs and in the name of their dead-letter topic.
 */
public final class QueueNames {

  private static final char SEPARATOR = '@';

  private QueueNames() {}

  /** Returns the name of a further queue of a group. */
  public static String of(String group, String topic) {
    return group + SEPARATOR + topic;
  }

  /** Returns the group that a queue belongs to. */
  public static String groupOf(String queue) {
    int end = queue.indexOf(SEPARATOR);
    return end <= 0 ? queue : queue.substring(0, end);
  }
}
