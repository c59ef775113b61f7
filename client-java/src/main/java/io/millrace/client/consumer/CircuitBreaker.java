package io.millrace.client.consumer;

import io.millrace.client.internal.util.Checks;

/**
 * When a handler is left alone for a while because almost everything fails: then what it depends on
 * is down, and records are better off waiting than being tried. In poll style a call is a record
 * that poll returns, and what became of it. Permanent failures do not count.
 *
 * @param calls so many of the last calls are looked at; none is judged before so many were made
 * @param failureShare it opens when at least this share of them failed; above 1 = never
 * @param openMillis how long no call is made then
 * @param trials then so many calls are made; it opens again when that share of them fails too, and
 *     closes otherwise
 */
public record CircuitBreaker(int calls, double failureShare, long openMillis, int trials) {

  public static final int DEFAULT_CALLS = 50;
  public static final double DEFAULT_FAILURE_SHARE = 0.8;
  public static final long DEFAULT_OPEN_MILLIS = 5_000;
  public static final int DEFAULT_TRIALS = 3;

  public CircuitBreaker {
    Checks.between("calls", calls, 1, 100_000);
    Checks.notNegative("failureShare", failureShare);
    Checks.between("openMillis", openMillis, 1, 3_600_000);
    Checks.between("trials", trials, 1, 1_000);
  }

  public CircuitBreaker() {
    this(DEFAULT_CALLS, DEFAULT_FAILURE_SHARE, DEFAULT_OPEN_MILLIS, DEFAULT_TRIALS);
  }

  public static CircuitBreaker never() {
    return new CircuitBreaker(DEFAULT_CALLS, 2, DEFAULT_OPEN_MILLIS, DEFAULT_TRIALS);
  }
}
