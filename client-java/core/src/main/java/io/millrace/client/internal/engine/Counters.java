package io.millrace.client.internal.engine;

import io.millrace.client.consumer.ConsumerStats;

/** The running totals behind {@link ConsumerStats}. Guarded by the session lock. */
public final class Counters {
  public long handled;
  public long failed;
  public long retriedInPlace;
  public long deadLetters;
  public long dropped;
  public long lostBeforeClaim;
  public long staleResults;
  public long commits;
  public long outages;

  public ConsumerStats snapshot(
      long lostWhileFetching, long unacknowledged, long maxUnacknowledged) {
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
        outages);
  }
}
