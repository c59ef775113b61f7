package io.millrace.client.internal.group;

import io.millrace.client.consumer.ConsumerStats;
import io.millrace.client.internal.fetch.Fetcher;

/** The running totals behind {@link ConsumerStats}. Guarded by the session lock. */
public final class Counters {
  public long handled;
  public long failed;
  public long retriedInPlace;
  public long deadLetters;
  public long dropped;
  public long circuitOpened;
  long lostBeforeClaim;
  long staleResults;
  long commits;

  public ConsumerStats snapshot(Fetcher fetcher) {
    return new ConsumerStats(
        handled,
        failed,
        retriedInPlace,
        deadLetters,
        dropped,
        lostBeforeClaim + fetcher.recordsLost(),
        staleResults,
        fetcher.unacknowledged(),
        fetcher.maxUnacknowledged(),
        commits,
        circuitOpened);
  }
}
