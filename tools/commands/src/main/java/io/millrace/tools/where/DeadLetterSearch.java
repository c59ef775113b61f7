package io.millrace.tools.where;

import io.millrace.client.MillraceClient;
import io.millrace.client.admin.OffsetSpec;
import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.consumer.DataLossPolicy;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.inspect.Calls;
import io.millrace.inspect.DeadLetters;
import io.millrace.inspect.Offsets;
import io.millrace.inspect.RecordScanner;
import io.millrace.tools.cli.Stopwatch;
import java.time.Duration;
import org.jspecify.annotations.Nullable;

/**
 * Searches dead-letter topics for the copy of a record, using their origin headers. A copy keeps
 * the original's timestamp, so the search starts there. All searches share one limit on records and
 * time. Not thread-safe.
 */
final class DeadLetterSearch {

  /**
   * A dead-letter copy.
   *
   * @param isOpen whether the copy has been neither redriven nor purged
   */
  record Copy(RecordLocation location, boolean isOpen, FailureHeaders headers) {}

  private final MillraceClient client;
  private final Duration timeout;
  private final Duration maxTime;
  private final Stopwatch elapsed = Stopwatch.start();
  private long recordsLeft;
  private boolean complete = true;

  DeadLetterSearch(MillraceClient client, Duration timeout, long maxRecords, Duration maxTime) {
    this.client = client;
    this.timeout = timeout;
    this.recordsLeft = maxRecords;
    this.maxTime = maxTime;
  }

  /** Returns a group's copy of a record, preferring an open one, or null. */
  @Nullable Copy find(String group, RecordLocation origin, OffsetSpec from)
      throws InterruptedException {
    String topic = ConsumerConfig.deadLetterTopic(origin.topic(), group);
    if (!Calls.await(client.admin().listTopics(), timeout).contains(topic)) {
      return null;
    }
    var letters = new DeadLetters(client, topic, timeout);
    var starts = Offsets.list(client, letters.partitions(), from);
    var ends = Offsets.list(client, letters.partitions(), OffsetSpec.latest());
    Copy found = null;
    try (var scanner = new RecordScanner(client, starts, ends, DataLossPolicy.SKIP)) {
      while (!scanner.isDone() && (found == null || !found.isOpen()) && mayContinue()) {
        var letter = scanner.next(timeout);
        FailureHeaders headers = letter == null ? null : FailureHeaders.of(letter);
        if (headers != null && RecordLocation.originOf(headers).equals(origin)) {
          var location = new RecordLocation(topic, letter.partition(), letter.offset());
          found =
              new Copy(location, letters.isOpen(letter.topicPartition(), letter.offset()), headers);
        }
      }
    }
    return found;
  }

  private boolean mayContinue() {
    complete = recordsLeft-- > 0 && !elapsed.hasElapsed(maxTime);
    return complete;
  }

  /** Returns false if a search has stopped at the limit. */
  boolean isComplete() {
    return complete;
  }
}
