package io.millrace.broker.common;

/** Exponential backoff: each delay is twice the previous one, up to a maximum. Not thread-safe. */
public final class Backoff {

  private final long initialMillis;
  private final long maxMillis;
  private long nextMillis;

  public Backoff(long initialMillis, long maxMillis) {
    this.initialMillis = initialMillis;
    this.maxMillis = maxMillis;
    this.nextMillis = initialMillis;
  }

  /** Returns the delay before the next retry. */
  public long nextMillis() {
    long delay = nextMillis;
    nextMillis = Math.min(maxMillis, delay * 2);
    return delay;
  }

  /** Returns to the initial delay, typically after a success. */
  public void reset() {
    nextMillis = initialMillis;
  }
}
