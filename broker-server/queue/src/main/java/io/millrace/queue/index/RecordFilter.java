package io.millrace.queue.index;

import io.millrace.common.QueueHeaders;
import io.millrace.protocol.message.QueueFilter;
import io.millrace.protocol.message.QueueInfo;
import io.millrace.queue.message.Selection;
import io.millrace.queue.state.QueueDefinitions;
import io.millrace.queue.state.QueueState;
import java.nio.ByteBuffer;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Decides which records of a topic are meant for a queue.
 *
 * <p>A change of the filters is an entry in the partition's log, and applies to the records after
 * it. So every replica gives a record the same verdict, however late it reads the record:
 *
 * <pre>
 * selection: created
 * offset 0: created      a job, also for a new leader that reads it after the change
 * offset 1: paid         filtered, also if the index had not reached it before the change
 * selection: paid
 * offset 2: paid         a job
 * </pre>
 *
 * <p>The state keeps a bounded number of selections. An unfinished record that precedes them all
 * counts as a job, because a leader has normally finished the others long ago. Not thread-safe.
 */
public final class RecordFilter {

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
  private final List<Selection> selections;
  private final Selection defined;

  // The selection of the last record, and its compiled filters.
  private Selection compiled = Selection.getDefaultInstance();
  private List<Condition> conditions = List.of();

  RecordFilter(QueueInfo queue, QueueState state) {
    queueName = queue.getName();
    topic = queue.getTopic();
    selections = state.selections();
    defined = QueueDefinitions.selection(queue);
  }

  /** Returns the selection that was in force when a record was appended. */
  Selection selectionOf(QueueRecord record) {
    for (int i = selections.size() - 1; i >= 0; i--) {
      if (selections.get(i).getFirstOffset() <= record.offset()) {
        return selections.get(i);
      }
    }
    return selections.isEmpty() ? defined : Selection.getDefaultInstance();
  }

  boolean matches(QueueRecord record) {
    String redrivenTo = redriveTarget(record);
    if (redrivenTo != null) {
      return redrivenTo.equals(queueName);
    }
    Selection selection = selectionOf(record);
    if (!selection.equals(compiled)) {
      conditions = selection.getFiltersList().stream().map(Condition::new).toList();
    }
    compiled = selection;
    return conditions.isEmpty() || conditions.stream().allMatch(each -> each.matches(record));
  }

  /** Returns the only group that receives a redriven dead letter, or null for any other record. */
  @Nullable String redriveTarget(QueueRecord record) {
    String scope = record.text(QueueHeaders.REDRIVE_SCOPE);
    var view = record.view();
    return scope == null || scope.equals(QueueHeaders.redriveScope(topic, view.key(), view.value()))
        ? record.text(QueueHeaders.REDRIVE_GROUP)
        : null;
  }
}
