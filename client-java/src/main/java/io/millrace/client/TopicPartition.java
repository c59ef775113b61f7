package io.millrace.client;

import io.millrace.client.internal.util.Checks;

/** One partition of a topic. */
public record TopicPartition(String topic, int partition) {

  public TopicPartition {
    Checks.topicName(topic);
    Checks.atLeast("partition", partition, 0);
  }

  @Override
  public String toString() {
    return topic + "-" + partition;
  }
}
