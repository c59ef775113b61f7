package io.millrace.broker.raft.flow;

import io.millrace.broker.io.RateThrottler;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;

/**
 * The rate at which a broker sends its backlog to all lagging followers together.
 *
 * <p>Unless the operator has fixed it, the rate takes what the acks leave, like a background
 * transfer under LEDBAT (RFC 6817). It doubles each second, and falls back to its floor whenever
 * this broker's part in an ack is slow. It grows smoothly, so no long queue has formed by then.
 *
 * <pre>
 * acks                          rate
 * none, or all prompt           limited only by the {@link SendBudget}
 * slowed by the catch-up        rises from the floor until the first one is slow
 * slow for another reason       the floor
 * </pre>
 *
 * <p>Thread-safe and non-blocking.
 */
public final class CatchUpRate {
  /** An ack that takes longer is slow. A majority's fsync normally takes a fraction of this. */
  static final long PROMPT_NANOS = TimeUnit.MILLISECONDS.toNanos(10);

  private static final double DOUBLING_NANOS = 1e9;
  private static final int MAX_DOUBLINGS = 10;

  private final RateThrottler floor;
  private final int maxDoublings;
  private final LongSupplier nanoClock;
  private volatile long slowAckNanos;

  /** Creates a rate that starts at its floor, and stays there unless it is {@code adaptive}. */
  public CatchUpRate(RateThrottler floor, boolean adaptive, LongSupplier nanoClock) {
    this.floor = floor;
    this.maxDoublings = adaptive ? MAX_DOUBLINGS : 0;
    this.nanoClock = nanoClock;
    this.slowAckNanos = nanoClock.getAsLong();
  }

  /** Notes that a leader has committed a new entry, or a follower has stored one, just now. */
  public void acknowledged(long startNanos) {
    long now = nanoClock.getAsLong();
    if (now - startNanos > PROMPT_NANOS) {
      slowAckNanos = now;
    }
  }

  /** Takes bytes from the rate, and returns the nanoseconds until they are due. */
  public long reserve(long bytes) {
    double doublings = (nanoClock.getAsLong() - slowAckNanos) / DOUBLING_NANOS;
    return floor.reserve((long) (bytes / StrictMath.pow(2, Math.min(doublings, maxDoublings))));
  }
}
