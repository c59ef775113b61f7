package io.millrace.tools.backup;

import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.ProcessedRange;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.NavigableSet;
import java.util.TreeSet;

/**
 * Translates the saved positions in a partition to the offsets of its restored records. Deleted,
 * compacted and aborted records are not restored, so a position becomes the number of restored
 * records below it:
 *
 * <pre>
 * original offsets    40  41  45  46      a group that had committed 43 reads 45 next
 * restored offsets     0   1   2   3      so it gets offset 2
 * </pre>
 *
 * <p>Memory grows with the number of positions, not with the number of records. Not thread-safe.
 */
final class OffsetTranslation {

  private final NavigableSet<Long> ahead = new TreeSet<>();
  private final Map<Long, Long> passed = new HashMap<>();
  private long count;

  OffsetTranslation(Snapshot.Positions positions) {
    ahead.addAll(positions.queues().values());
    for (CommittedOffset committed : positions.groups().values()) {
      ahead.add(committed.offset());
      committed.processedAbove().forEach(each -> ahead.addAll(List.of(each.first(), each.end())));
    }
  }

  /** Takes the original offset of the next record, and returns its new offset. */
  long add(long original) {
    while (!ahead.isEmpty() && ahead.first() <= original) {
      passed.put(ahead.pollFirst(), count);
    }
    return count++;
  }

  /** Returns the number of records so far. */
  long count() {
    return count;
  }

  /** Translates one of the positions, once all records have been added. */
  long translate(long position) {
    return passed.getOrDefault(position, count);
  }

  /** Also translates the records that were processed out of order, such as redriven letters. */
  CommittedOffset translate(CommittedOffset committed) {
    List<Range> above =
        committed.processedAbove().stream()
            .map(each -> new Range(translate(each.first()), translate(each.end())))
            .toList();
    long offset = translate(committed.offset());
    // Ranges touch if the records between them are gone.
    List<Range> merged = Range.merge(above);
    if (!merged.isEmpty() && merged.get(0).first() == offset) {
      offset = merged.remove(0).end();
    }
    return new CommittedOffset(
        offset,
        merged.stream().map(each -> new ProcessedRange(each.first(), each.end())).toList(),
        "");
  }
}
