package io.millrace.client.internal.group;

import io.millrace.client.consumer.ConsumerStats;

/** The running totals behind {@link ConsumerStats}. Guarded by the session lock. */
public final class Counters {
  public long handled;
  public long failed;
  public long retriedInPlace;
  public long deadLetters;
  public long dropped;

  long lostBeforeClaim;
  long staleResults;
  long commits;

  public ConsumerStats snapshot(
      long lostWhileFetching, long unacknowledged, long maxUnacknowledged, long slowdowns) {
    return new ConsumerStats(
        handled,
        failed,
        retriedInPlace,
        deadLetters,
        dropped,
        lostBeforeClaim + lostWhileFetching,
        staleResults,
        unacknowledged,
        maxUnacknowledged,
        commits,
        slowdowns);
  }
}
