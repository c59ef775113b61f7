package io.millrace.client.internal.handle;

import io.millrace.client.internal.util.Ticks;
import java.util.HashSet;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * Slows a consumer down while nearly all of its records fail, whatever the kind of failure.
 *
 * <p>The cause is either an outage or a run of bad records, and only a success tells them apart. At
 * full speed, an outage would fail the whole backlog in a moment. At a fixed low speed, a million
 * bad records would never drain. So the consumer starts single records, slowly at first, and
 * doubles the rate every ten seconds:
 *
 * <pre>
 * after    attempts per second    in total
 *  0 s              4                  20
 * 30 s             32                 420
 * 90 s          2,048              30,000
 * </pre>
 *
 * <p>A leaky bucket detects the condition. A record's first failure adds one, and a success removes
 * four, so the bucket fills if more than 80% of the records fail. Failed retries add nothing.
 * Otherwise, a few bad records would slow down a quiet topic.
 *
 * <p>Times are in nanoseconds of one monotonic clock. Not thread-safe.
 */
public final class Slowdown {

  /** Failures without a success count as a stall after this time, even if they are few. */
  public static final long STALL_NANOS = TimeUnit.SECONDS.toNanos(10);

  private static final int CAPACITY = 20;
  private static final int LEAK_PER_SUCCESS = 4;
  private static final long FIRST_INTERVAL_NANOS = TimeUnit.MILLISECONDS.toNanos(250);
  private static final double DOUBLING_NANOS = TimeUnit.SECONDS.toNanos(10);

  /** A stall is reported this long after a failure. That spans a queue's default backoffs. */
  private static final long REPORT_NANOS = TimeUnit.SECONDS.toNanos(40);

  private final Set<String> postponedJobs = new HashSet<>();
  private int level;

  /** When the bucket filled. The rate keeps growing until the bucket has been empty again. */
  private long filledNanos = Ticks.NEVER;

  private long nextStartNanos;
  private long count;

  /** The records that have begun their retries since the last success. */
  private long retryingRecords;

  private long failingSinceNanos = Ticks.NEVER;
  private long lastFailureNanos;
  private String lastReason = "";

  public boolean isActive() {
    return level == CAPACITY;
  }

  /** Returns how many of the wanted records may start together now. */
  public int allowance(int wanted, long now) {
    if (!isActive()) {
      return wanted;
    }
    return now < nextStartNanos ? 0 : 1;
  }

  /** Returns the time before which no record may start. */
  public long nextStartNanos() {
    return isActive() ? nextStartNanos : 0;
  }

  /** Records that the {@link #allowance} was used. */
  public void started(long now) {
    if (isActive()) {
      double speedup = Math.pow(2, (now - filledNanos) / DOUBLING_NANOS);
      nextStartNanos = now + (long) (FIRST_INTERVAL_NANOS / speedup);
    }
  }

  public void succeeded(int records) {
    level = Math.max(0, level - LEAK_PER_SUCCESS * records);
    retryingRecords = 0;
    failingSinceNanos = Ticks.NEVER;
    if (level == 0) {
      filledNanos = Ticks.NEVER;
    }
  }

  /** Records a failed or postponed attempt. */
  public void failed(boolean firstAttempt, boolean willRetry, String reason, long now) {
    if (now - lastFailureNanos > REPORT_NANOS) {
      filledNanos = Ticks.NEVER; // The rate must not have grown while the consumer was idle.
    }
    lastReason = reason;
    lastFailureNanos = now;
    failingSinceNanos = Math.min(failingSinceNanos, now);
    if (firstAttempt) {
      retryingRecords += willRetry ? 1 : 0;
      level = Math.min(CAPACITY, level + 1);
    }
    if (isActive() && filledNanos == Ticks.NEVER) {
      filledNanos = now;
      count++;
    }
  }

  /**
   * Records a postponement of a queue's job. Its delivery count does not rise, so the job's name
   * must tell whether this was its first attempt.
   */
  public void postponed(String job, String reason, long now) {
    if (postponedJobs.size() > CAPACITY) {
      postponedJobs.clear(); // Bounds the set. So many jobs fill the bucket anyway.
    }
    failed(postponedJobs.add(job), false, reason, now);
  }

  /** Returns how often the consumer has been slowed down. */
  public long count() {
    return count;
  }

  /** Describes the slowdown, or a lasting failure of too few records to cause one. */
  public Optional<Stall> stall(long now) {
    boolean nothingSucceeds = retryingRecords > 1 && now - failingSinceNanos >= STALL_NANOS;
    if (now - lastFailureNanos > REPORT_NANOS || !(isActive() || nothingSucceeds)) {
      return Optional.empty();
    }
    String state =
        isActive() ? "slowed down because nearly all records fail" : "no record succeeds";
    return Optional.of(new Stall(failingSinceNanos, state + "; last failure: " + lastReason));
  }
}
