package io.millrace.client.internal.queue;

import java.util.concurrent.TimeUnit;

/**
 * Decides how many records a consumer leases before the application asks for them.
 *
 * <p>Fast jobs need many, or each would wait for a round trip. Slow jobs need none, and any would
 * do harm: a job that waits behind a slow one is hidden from the idle workers of other processes.
 * So the limit is what the application finishes in about one interval. It starts at zero and grows
 * by one with each quick job, which doubles it in each round trip, as in TCP's slow start (RFC
 * 5681).
 *
 * <p>Not thread-safe.
 */
final class ReadAhead {

  static final long INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(250);

  private final int prefetch;
  private int limit;
  private int quickJobs;

  ReadAhead(int prefetch) {
    this.prefetch = prefetch;
  }

  int limit() {
    return limit;
  }

  void reset() {
    limit = 0;
  }

  void jobFinished(long durationNanos) {
    if (durationNanos < INTERVAL_NANOS) {
      quickJobs++;
      limit = Math.min(prefetch, limit + 1);
    }
  }

  /**
   * Ends an interval.
   *
   * @param busy false if the application is waiting for records. Its pace then reflects the network
   *     or an empty queue, and says nothing about the jobs.
   */
  void intervalEnded(boolean busy) {
    if (busy) {
      limit = Math.min(limit, quickJobs);
    }
    quickJobs = 0;
  }
}
