package io.millrace.client.consumer;

import io.millrace.client.internal.util.Checks;

/**
 * How often a handler is called again for a record that failed, or poll returns it again, before
 * the next step of the {@link FailurePolicy}. Records of the same key wait meanwhile; no worker
 * does.
 *
 * @param tries calls of the handler in all, 1 = no retry
 * @param triesWhenUnknown the same for failures of {@link FailureKind#UNKNOWN}
 * @param firstDelayMillis before the second call; doubles with each further one
 * @param maxDelayMillis longest of these waits
 * @param jitter share by which a wait is longer or shorter at random, so that many records that
 *     failed together do not come back together; 0 to 1
 * @param budgetShare retries per record handled with success, at most: when most records fail,
 *     retries do not multiply the load on what is failing. Without budget a record goes to a retry
 *     topic at once, or waits maxDelayMillis where there is none
 * @param budgetPerSecond retries that are allowed every second whatever the successes
 */
public record RetryInPlace(
    int tries,
    int triesWhenUnknown,
    long firstDelayMillis,
    long maxDelayMillis,
    double jitter,
    double budgetShare,
    double budgetPerSecond) {

  public static final int DEFAULT_TRIES = 3;
  public static final int DEFAULT_TRIES_WHEN_UNKNOWN = 2;
  public static final long DEFAULT_FIRST_DELAY_MILLIS = 100;
  public static final long DEFAULT_MAX_DELAY_MILLIS = 5_000;
  public static final double DEFAULT_JITTER = 0.2;
  public static final double DEFAULT_BUDGET_SHARE = 0.2;
  public static final double DEFAULT_BUDGET_PER_SECOND = 10;

  public RetryInPlace {
    Checks.between("tries", tries, 1, 1_000_000);
    Checks.between("triesWhenUnknown", triesWhenUnknown, 1, tries);
    Checks.between("firstDelayMillis", firstDelayMillis, 0, 3_600_000);
    Checks.between("maxDelayMillis", maxDelayMillis, firstDelayMillis, 3_600_000);
    Checks.share("jitter", jitter);
    Checks.share("budgetShare", budgetShare);
    Checks.notNegative("budgetPerSecond", budgetPerSecond);
  }

  public RetryInPlace() {
    this(
        DEFAULT_TRIES,
        DEFAULT_TRIES_WHEN_UNKNOWN,
        DEFAULT_FIRST_DELAY_MILLIS,
        DEFAULT_MAX_DELAY_MILLIS,
        DEFAULT_JITTER,
        DEFAULT_BUDGET_SHARE,
        DEFAULT_BUDGET_PER_SECOND);
  }

  public static RetryInPlace none() {
    return new RetryInPlace().withTries(1);
  }

  /** Of every kind of failure but permanent ones. */
  public RetryInPlace withTries(int tries) {
    return new RetryInPlace(
        tries, tries, firstDelayMillis, maxDelayMillis, jitter, budgetShare, budgetPerSecond);
  }

  public RetryInPlace withDelays(long firstDelayMillis, long maxDelayMillis) {
    return new RetryInPlace(
        tries,
        triesWhenUnknown,
        firstDelayMillis,
        maxDelayMillis,
        jitter,
        budgetShare,
        budgetPerSecond);
  }

  public RetryInPlace withBudget(double budgetShare, double budgetPerSecond) {
    return new RetryInPlace(
        tries,
        triesWhenUnknown,
        firstDelayMillis,
        maxDelayMillis,
        jitter,
        budgetShare,
        budgetPerSecond);
  }
}
