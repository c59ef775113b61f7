package io.millrace.client.internal.engine;

import io.millrace.client.consumer.FailureKind;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.Ticks;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;

/**
 * Decides when a consumer may start records, and what a failure means for them.
 *
 * <pre>
 * PERMANENT      The record is given up.
 * POSTPONED      The records return later. They use no attempt.
 * UNAVAILABLE    The same, and the {@link CircuitBreaker} pauses the consumer.
 * UNKNOWN        The record uses an attempt and backs off, within the {@link RetryBudget}.
 * </pre>
 *
 * <p>Only the breaker and the source's memory hold back a first attempt. {@link Attempt} finds the
 * record that has failed a batch. Guarded by the session lock.
 *
 * @param <T> how the source tracks a record
 */
public final class Engine<T extends HeldRecord> {

  /**
   * A record uses its last attempts only if it fails alone, and while the retries of others do not
   * succeed either. Otherwise, a rate limit would dead-letter the good records that it happens to
   * refuse a few times in a row. A queue delivers the very last attempt alone, so with fewer than
   * three, one failed probe would doom a record in a long outage.
   */
  private static final int LAST_ATTEMPTS = 3;

  /** How long the success of a retry shows that failures pass. */
  private static final long PASSING_NANOS = TimeUnit.SECONDS.toNanos(15);

  public final CircuitBreaker breaker;
  public final RetryBudget budget;
  public final LongSupplier clock;
  public final RandomGenerator random;

  final RecordSource<T> source;
  final RateLimitedLog log;

  private final Counters counters;
  private final long postponeNanos;
  private boolean paused;
  private long failuresPassUntilNanos = Long.MIN_VALUE;

  /** Creates an engine that follows the client's clock. */
  public Engine(RecordSource<T> source, Counters counters, RateLimitedLog log, long postponeNanos) {
    this(source, counters, log, postponeNanos, Ticks::now, Backoff.RANDOM);
  }

  /**
   * @param postponeNanos how long a postponed record waits on average
   */
  public Engine(
      RecordSource<T> source,
      Counters counters,
      RateLimitedLog log,
      long postponeNanos,
      LongSupplier clock,
      RandomGenerator random) {
    this.source = source;
    this.counters = counters;
    this.log = log;
    this.postponeNanos = postponeNanos;
    this.clock = clock;
    this.random = random;
    this.breaker = new CircuitBreaker(random, counters);
    this.budget = new RetryBudget(breaker);
  }

  /** Returns whether the application has paused the consumer. */
  public boolean isPaused() {
    return paused;
  }

  void setPaused(boolean paused) {
    this.paused = paused;
  }

  /** Returns false while the application or the breaker pauses the consumer. */
  public boolean mayStart() {
    return !paused && (!breaker.isOpen() || clock.getAsLong() >= breaker.pausedUntilNanos());
  }

  /** Returns up to {@code max} records to start now, or none. */
  public List<T> take(int max) {
    if (!mayStart()) {
      return List.of();
    }
    if (breaker.isOpen()) {
      source.promoteNewest();
    }
    List<T> records = source.take(breaker.limit(max));
    records.forEach(record -> counters.retriedInPlace += record.failures > 0 ? 1 : 0);
    return records;
  }

  /** Returns when to call {@link #take} again, unless the source has news before that. */
  public long nextTakeNanos(int max) {
    if (paused) {
      return Ticks.NEVER;
    }
    return mayStart() ? source.nextTakeNanos(breaker.limit(max)) : breaker.pausedUntilNanos();
  }

  /** Notes that the application gets these records in one call. */
  public void callStarted(List<T> records) {
    long now = clock.getAsLong();
    records.forEach(record -> record.startedNanos = now);
    breaker.callStarted(now);
    budget.callStarted(records.get(0), now);
  }

  /** Notes the success of records. The caller stores it. */
  public void succeeded(List<T> records) {
    breaker.succeeded(records);
    boolean anyNew = false;
    for (int i = 0; i < records.size() && !anyNew; i++) {
      anyNew = !records.get(i).failedAlone;
    }
    budget.succeeded(anyNew);
  }

  /**
   * Notes that a call has succeeded without being split. A single retry counts only while most new
   * records fail, or else occasional failures would keep every bad record from ending.
   */
  void succeededAsTaken(List<T> records) {
    if (records.get(0).failures > 0 && (records.size() > 1 || budget.isLimited())) {
      failuresPassUntilNanos = clock.getAsLong() + PASSING_NANOS;
    }
  }

  /** Tells the breaker of a failure, and returns the kind as which that failure counts. */
  FailureKind judge(List<T> records, Failure failure) {
    if (failure.kind() != FailureKind.UNAVAILABLE) {
      breaker.responded(records.get(0));
      return failure.kind();
    }
    boolean believed = breaker.refused(records, failure, clock.getAsLong());
    return believed ? FailureKind.UNAVAILABLE : FailureKind.UNKNOWN;
  }

  /** Applies the failure of a polling consumer's serde. */
  public void failed(T record, Failure failure) {
    failed(judge(List.of(record), failure), Map.of(record, failure), List.of());
  }

  /**
   * Applies the rule for a kind of failure.
   *
   * @param failures the records to which the failure is attributed, at most one for each key
   * @param batch other records that wait with them, because they were in a batch that has failed
   */
  void failed(FailureKind kind, Map<T, Failure> failures, List<T> batch) {
    List<T> records = List.copyOf(failures.keySet());
    Failure first = failures.values().iterator().next();
    switch (kind) {
      case PERMANENT -> failures.forEach(this::giveUp);
      case POSTPONED -> source.defer(records, first, postponement());
      case UNAVAILABLE -> {
        log.warn("a dependency is unavailable for " + records.get(0), first.cause());
        long delayNanos =
            breaker.isOpen()
                ? Math.max(0, breaker.pausedUntilNanos() - clock.getAsLong())
                : Math.max(postponement(), first.retryAfterNanos());
        source.defer(records, first, delayNanos);
      }
      case UNKNOWN -> useAttempts(failures, batch, first);
    }
  }

  /** The jitter keeps the batches that a rate limit has refused from returning all at once. */
  private long postponement() {
    return (long) (postponeNanos * random.nextDouble(0.8, 1.2));
  }

  private void useAttempts(Map<T, Failure> failures, List<T> batch, Failure first) {
    boolean failuresPass = clock.getAsLong() < failuresPassUntilNanos;
    List<T> retries = new ArrayList<>();
    List<T> spared = new ArrayList<>();
    failures.forEach(
        (record, failure) -> {
          budget.failed(record, clock.getAsLong());
          if (failuresPass && hasOnlyLastAttempts(record)) {
            spared.add(record);
          } else if (record.failures + 1 < source.maxAttempts()) {
            retries.add(record);
            log.warn(describe(record, record.failures + 1) + "; will retry", failure.cause());
          } else {
            giveUp(record, failure);
          }
        });
    batch.forEach(record -> (hasOnlyLastAttempts(record) ? spared : retries).add(record));
    if (!retries.isEmpty()) {
      retries.forEach(record -> record.failures++);
      source.retry(retries, first);
    }
    if (!spared.isEmpty()) {
      // Unless failures pass, the next probe may find a good record at once, or end a bad one.
      source.defer(spared, first, failuresPass ? postponement() : 0);
    }
  }

  private boolean hasOnlyLastAttempts(T record) {
    return record.failures + LAST_ATTEMPTS >= source.maxAttempts();
  }

  private void giveUp(T record, Failure failure) {
    record.failures++;
    source.giveUp(record, failure);
  }

  /** Begins the log message for a failed attempt. */
  public static String describe(HeldRecord record, int attempt) {
    return "failed to process " + record + " (attempt " + attempt + ")";
  }
}
