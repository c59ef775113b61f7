package io.millrace.tools.queue;

import io.millrace.client.admin.QueueAdmin;
import io.millrace.client.admin.QueueSpec;
import io.millrace.inspect.QueueView;
import io.millrace.tools.cli.Output;
import io.millrace.tools.cli.Output.Rows;
import java.util.LinkedHashMap;
import java.util.Map;

/** The output fields of the queue commands. */
final class QueueFields {
  private QueueFields() {}

  private static Map<String, Object> names(QueueSpec spec) {
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("queue", spec.name());
    fields.put("topic", spec.topic());
    return fields;
  }

  static Map<String, Object> settings(QueueSpec spec) {
    Map<String, Object> fields = names(spec);
    fields.put("deadLetterTopic", spec.deadLetterTopic());
    fields.put("leaseMillis", spec.lease().toMillis());
    fields.put("maxAttempts", spec.maxAttempts());
    fields.put("initialBackoffMillis", spec.initialBackoff().toMillis());
    fields.put("maxBackoffMillis", spec.maxBackoff().toMillis());
    fields.put("ordered", spec.ordered());
    fields.put("blockKeyOnFailure", spec.blockKeyOnFailure());
    fields.put("ttlMillis", spec.ttl().toMillis());
    fields.put("deadLetterExpired", spec.deadLetterExpired());
    fields.put("dedupWindowMillis", spec.dedupWindow().toMillis());
    fields.put("filters", spec.filters().stream().map(QueueFields::filter).toList());
    return fields;
  }

  /** Returns the new settings, and a table of those that differ from the old ones. */
  static Map<String, Object> changes(QueueSpec old, QueueSpec changed) {
    Map<String, Object> fields = settings(changed);
    Rows changes = Rows.of("setting", "old", "new");
    for (var each : settings(old).entrySet()) {
      if (!each.getValue().equals(fields.get(each.getKey()))) {
        changes.add(each.getKey(), each.getValue(), fields.get(each.getKey()));
      }
    }
    fields.put("changes", changes);
    return fields;
  }

  private static String filter(QueueSpec.Filter filter) {
    return (filter.header().isEmpty() ? "" : filter.header() + "=")
        + String.join("|", filter.patterns());
  }

  static Map<String, Object> summary(QueueAdmin.Description queue) {
    Map<String, Object> fields = names(queue.spec());
    addCounts(fields, queue.counts());
    return withoutFalseZeros(fields, queue);
  }

  /** A total of zero is unknown if a partition did not respond. */
  private static Map<String, Object> withoutFalseZeros(
      Map<String, Object> fields, QueueAdmin.Description queue) {
    if (!queue.errors().isEmpty()) {
      fields.replaceAll((name, value) -> value instanceof Long n && n == 0 ? null : value);
    }
    return fields;
  }

  private static void addCounts(Map<String, Object> fields, QueueAdmin.Counts counts) {
    fields.put("ready", counts.ready());
    fields.put("inFlight", counts.inFlight());
    fields.put("delayed", counts.delayed());
    fields.put("blocked", counts.blocked());
    fields.put("dead", counts.dead());
    fields.put("unindexed", counts.unindexed());
    fields.put("deadLettered", counts.deadLettered());
    fields.put("oldestAgeMillis", counts.oldestAge().toMillis());
  }

  static Map<String, Object> details(QueueAdmin.Description queue) {
    Map<String, Object> fields = summary(queue);
    fields.putAll(withoutFalseZeros(Output.fieldsOf(queue.counts()), queue));
    fields.putAll(settings(queue.spec()));
    fields.put(
        "partitions", Rows.from(queue.partitions().stream().map(QueueFields::partition).toList()));
    var dead = QueueView.of(queue, Integer.MAX_VALUE).dead();
    fields.put("deadRecords", Rows.of(QueueView.DeadRecord.class, dead));
    return fields;
  }

  private static Map<String, Object> partition(QueueAdmin.PartitionStatus status) {
    Map<String, Object> fields = new LinkedHashMap<>();
    fields.put("partition", status.partition());
    addCounts(fields, status.counts());
    fields.put("firstUnfinished", status.firstUnfinishedOffset());
    fields.put("problem", status.problem().isEmpty() ? null : status.problem());
    return fields;
  }
}
