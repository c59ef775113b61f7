package io.millrace.inspect;

import io.millrace.client.admin.Admin;
import io.millrace.client.admin.CommittedOffset;
import io.millrace.client.admin.ProcessedRange;
import io.millrace.common.DeadLetterNames;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import org.jspecify.annotations.Nullable;

/**
 * Finds dead letters. A dead letter is <i>open</i> until it is redriven or purged. The methods take
 * a partition's <i>mark</i>, which is the committed offset of {@link #PROGRESS_GROUP} or null.
 */
public final class DeadLetterTopics {

  /** The consumer group whose offsets mark redriven and purged records. */
  public static final String PROGRESS_GROUP = DeadLetterNames.PROGRESS_GROUP;

  private DeadLetterTopics() {}

  /** Returns the sorted names of all dead-letter topics. */
  public static CompletableFuture<List<String>> list(Admin admin) {
    return admin
        .listTopics()
        .thenApply(topics -> topics.stream().filter(DeadLetterNames::isDeadLetterTopic).toList());
  }

  /** Returns the offset below which no record is open. */
  public static long firstOpen(long logStartOffset, @Nullable CommittedOffset mark) {
    return mark == null ? logStartOffset : Math.max(logStartOffset, mark.offset());
  }

  /** Counts offsets, so aborted records count as open until a redrive or purge passes them. */
  public static long countOpen(
      long logStartOffset, long highWatermark, @Nullable CommittedOffset mark) {
    long from = firstOpen(logStartOffset, mark);
    long open = Math.max(0, highWatermark - from);
    if (mark != null) {
      for (ProcessedRange range : mark.processedAbove()) {
        open -= Math.max(0, range.end() - Math.max(range.first(), from));
      }
    }
    return open;
  }
}
