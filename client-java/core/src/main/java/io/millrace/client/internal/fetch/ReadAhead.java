package io.millrace.client.internal.fetch;

import io.millrace.client.consumer.Prefetch;
import java.util.concurrent.TimeUnit;

/**
 * Sizes the fetch window from the application's speed, like TCP's receive buffer auto-tuning (Fisk
 * and Feng, <i>Dynamic Right-Sizing in TCP</i>, 2001). A fixed window would limit a fast consumer
 * to one prefetch per round trip. A slow consumer's window stays at the prefetch limit.
 *
 * <p>The window only decides how much is buffered, within {@link Prefetch#bytes}. {@link
 * FairCredit} still limits delivery. Guarded by the fetcher's lock.
 */
final class ReadAhead {

  /** The window holds as many records as the application takes in this time. */
  static final long PERIOD_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

  private final int limit;
  private final boolean enabled;
  private long period;
  private long deliveredNow;
  private long deliveredBefore;

  ReadAhead(Prefetch prefetch) {
    limit = prefetch.records();
    // An application that lowers the limit wants few records in the client.
    enabled = limit >= Prefetch.DEFAULT_RECORDS;
  }

  void delivered(int records, long nowNanos) {
    advance(nowNanos);
    deliveredNow += records;
  }

  /** Returns the window as a multiple of the prefetch limit. It is at least 1. */
  long factor(long nowNanos) {
    advance(nowNanos);
    return enabled ? Math.max(1, Math.max(deliveredNow, deliveredBefore) / limit) : 1;
  }

  private void advance(long nowNanos) {
    long current = nowNanos / PERIOD_NANOS;
    if (current != period) {
      deliveredBefore = current == period + 1 ? deliveredNow : 0;
      deliveredNow = 0;
      period = current;
    }
  }
}
