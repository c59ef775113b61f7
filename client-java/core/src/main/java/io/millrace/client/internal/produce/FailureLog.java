package io.millrace.client.internal.produce;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.internal.ClientContext;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Logs a producer's failed sends, because the application may not read their futures. In each
 * window of ten seconds, the first failure of a kind is logged at once. The others are counted and
 * logged together, so the logged counts add up to the number of failed records. Thread-safe.
 */
final class FailureLog {

  private static final Logger LOG = LoggerFactory.getLogger(FailureLog.class);
  private static final long WINDOW_NANOS = TimeUnit.SECONDS.toNanos(10);
  private static final int MAX_FLUSHES_PER_WINDOW = 3;

  /** A number of records that are not logged yet, with the topic and error of the last one. */
  private record Tally(long records, String topic, RuntimeException error) {
    Tally log() {
      if (records > 0) {
        String reason = FailureHeaders.reasonOf(error);
        LOG.warn("Failed to send {} record(s), the last to topic '{}': {}", records, topic, reason);
      }
      return new Tally(0, topic, error);
    }
  }

  @GuardedBy("this")
  private final Map<Object, Tally> byKind = new HashMap<>();

  private final ClientContext context;

  @GuardedBy("this")
  private int flushes;

  FailureLog(ClientContext context) {
    this.context = context;
  }

  synchronized void add(String topic, int records, RuntimeException error) {
    Object kind = error instanceof MillraceException e ? e.code() : error.getClass();
    if (kind == ErrorCode.TRANSACTION_ABORTED) {
      return; // The transaction throws its cause, and may be repeated.
    }
    if (byKind.isEmpty()) {
      context.schedule(this::endWindow, WINDOW_NANOS);
    }
    Tally earlier = byKind.get(kind);
    var tally = new Tally(records + (earlier == null ? 0 : earlier.records), topic, error);
    byKind.put(kind, earlier == null ? tally.log() : tally);
  }

  synchronized void logCounts() {
    byKind.replaceAll((kind, tally) -> tally.log());
  }

  /** Logs the counts, as the application may exit next. A flush per record cannot flood the log. */
  synchronized void onFlush() {
    if (byKind.values().stream().anyMatch(tally -> tally.records > 0)
        && flushes++ < MAX_FLUSHES_PER_WINDOW) {
      logCounts();
    }
  }

  private synchronized void endWindow() {
    logCounts();
    byKind.clear();
    flushes = 0;
  }
}
