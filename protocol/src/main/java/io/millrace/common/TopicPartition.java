package io.millrace.common;

/**
 * Identifies one partition of a topic. Printed as {@code orders-2}.
 *
 * @param topic the topic name
 * @param partition the partition number, starting at 0
 */
public record TopicPartition(String topic, int partition) {

  public TopicPartition {
    if (topic == null) {
      throw new IllegalArgumentException("topic is null");
    }
    if (partition < 0) {
      throw new IllegalArgumentException("partition is " + partition + "; set it to 0 or more");
    }
  }

  @Override
  public String toString() {
    return topic + "-" + partition;
  }
}
