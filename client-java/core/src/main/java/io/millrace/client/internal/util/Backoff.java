package io.millrace.client.internal.util;

import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.random.RandomGenerator;

/** Exponential backoff with 20% jitter, so that clients do not retry in lockstep. */
public record Backoff(long initialMillis, long maxMillis) {

  /** A source of jitter that any thread may use. */
  public static final RandomGenerator RANDOM = () -> ThreadLocalRandom.current().nextLong();

  private static final double JITTER = 0.2;
  private static final int MAX_SHIFT = 30;

  /** Returns the delay before a retry. The first retry is number 0. */
  public long nanos(int attempt) {
    return nanos(attempt, RANDOM);
  }

  /** Like {@link #nanos(int)}, with a given source of jitter. */
  public long nanos(int attempt, RandomGenerator random) {
    long millis = Math.min(maxMillis, initialMillis << Math.min(attempt, MAX_SHIFT));
    double factor = 1 - JITTER + 2 * JITTER * random.nextDouble();
    return (long) (TimeUnit.MILLISECONDS.toNanos(millis) * factor);
  }

  /** Returns the delay that many retries lead to. */
  public long longestNanos(RandomGenerator random) {
    return new Backoff(maxMillis, maxMillis).nanos(0, random);
  }
}
