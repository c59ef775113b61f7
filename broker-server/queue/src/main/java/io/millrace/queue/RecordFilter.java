package io.millrace.queue;

import io.millrace.common.QueueHeaders;
import io.millrace.protocol.message.QueueFilter;
import io.millrace.protocol.message.QueueInfo;
import java.nio.ByteBuffer;
import java.util.List;

/** Decides which records of a topic are meant for a queue. */
final class RecordFilter {

  private record Condition(String header, List<WordPattern> patterns) {

    Condition(QueueFilter filter) {
      this(filter.getHeader(), filter.getPatternsList().stream().map(WordPattern::new).toList());
    }

    boolean matches(QueueRecord record) {
      ByteBuffer text = header.isEmpty() ? record.view().key() : record.header(header);
      return text != null && patterns.stream().anyMatch(pattern -> pattern.matches(text));
    }
  }

  private final String queueName;
  private final String topic;
  private final List<Condition> conditions;

  RecordFilter(QueueInfo queue) {
    queueName = queue.getName();
    topic = queue.getTopic();
    conditions = queue.getSettings().getFiltersList().stream().map(Condition::new).toList();
  }

  boolean matches(QueueRecord record) {
    String redrivenTo = redriveTarget(record);
    if (redrivenTo != null) {
      return redrivenTo.equals(queueName);
    }
    return conditions.isEmpty() || conditions.stream().allMatch(each -> each.matches(record));
  }

  /** Returns the only group that receives a redriven dead letter, or null for any other record. */
  String redriveTarget(QueueRecord record) {
    String scope = record.text(QueueHeaders.REDRIVE_SCOPE);
    var view = record.view();
    return scope == null || scope.equals(QueueHeaders.redriveScope(topic, view.key(), view.value()))
        ? record.text(QueueHeaders.REDRIVE_GROUP)
        : null;
  }
}
