package io.millrace.tools.where;

import io.millrace.client.consumer.FailureHeaders;
import io.millrace.common.TopicPartition;
import io.millrace.tools.cli.UsageException;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The location of a record, written as {@code TOPIC/PARTITION/OFFSET}. */
record RecordLocation(String topic, int partition, long offset) {

  private static final Pattern FORM = Pattern.compile("([^/]+)/(\\d{1,9})/(\\d{1,18})");

  static RecordLocation parse(String text) {
    Matcher matcher = FORM.matcher(text);
    if (!matcher.matches()) {
      throw new UsageException(
          "'" + text + "' is not TOPIC/PARTITION/OFFSET, such as orders/0/4711");
    }
    return new RecordLocation(
        matcher.group(1), Integer.parseInt(matcher.group(2)), Long.parseLong(matcher.group(3)));
  }

  static RecordLocation originOf(FailureHeaders headers) {
    return new RecordLocation(
        headers.originTopic(), headers.originPartition(), headers.originOffset());
  }

  TopicPartition topicPartition() {
    return new TopicPartition(topic, partition);
  }

  @Override
  public String toString() {
    return topic + "/" + partition + "/" + offset;
  }
}
