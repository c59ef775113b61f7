package io.millrace.client.internal.handle;

import io.millrace.client.consumer.FailureKind;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.Ticks;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ThreadLocalRandom;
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
   * The last attempts of a record are used only when it fails alone. Otherwise, a batch behind a
   * rate limit would use up the attempts of its records, and each probe that is refused would then
   * dead-letter a good record.
   */
  private static final int ATTEMPTS_ALONE = 2;

  public final CircuitBreaker breaker;
  public final RetryBudget budget = new RetryBudget();
  public final LongSupplier clock;
  public final RandomGenerator random;

  final RecordSource<T> source;
  final RateLimitedLog log;

  private final Counters counters;
  private final long postponeNanos;
  private boolean paused;

  /** Creates an engine that follows the client's clock. */
  public Engine(RecordSource<T> source, Counters counters, RateLimitedLog log, long postponeNanos) {
    this(
        source,
        counters,
        log,
        postponeNanos,
        Ticks::now,
        () -> ThreadLocalRandom.current().nextLong());
  }

  /**
   * @param postponeNanos how long a postponed record waits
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
    List<T> records = mayStart() ? source.take(max) : List.of();
    records.forEach(record -> counters.retriedInPlace += record.failures > 0 ? 1 : 0);
    return records;
  }

  /** Returns when to call {@link #take} again, unless the source has news before that. */
  public long nextTakeNanos(int max) {
    if (paused) {
      return Ticks.NEVER;
    }
    return mayStart() ? source.nextTakeNanos(max) : breaker.pausedUntilNanos();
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
      case POSTPONED -> source.defer(records, first, postponeNanos);
      case UNAVAILABLE -> {
        log.warn("a dependency is unavailable for " + records.get(0), first.cause());
        source.defer(records, first, breaker.delayNanos(first, clock.getAsLong()));
      }
      case UNKNOWN -> useAttempts(failures, batch, first);
    }
  }

  private void useAttempts(Map<T, Failure> failures, List<T> batch, Failure first) {
    List<T> retries = new ArrayList<>();
    failures.forEach(
        (record, failure) -> {
          budget.failed(record, clock.getAsLong());
          if (record.failures + 1 < source.maxAttempts()) {
            retries.add(record);
            log.warn(describe(record, record.failures + 1) + "; will retry", failure.cause());
          } else {
            giveUp(record, failure);
          }
        });
    List<T> spared = new ArrayList<>();
    for (T record : batch) {
      (record.failures + ATTEMPTS_ALONE < source.maxAttempts() ? retries : spared).add(record);
    }
    if (!retries.isEmpty()) {
      retries.forEach(record -> record.failures++);
      source.retry(retries, first);
    }
    if (!spared.isEmpty()) {
      source.defer(spared, first, 0); // The next probe may find a good record, or end a bad one.
    }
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
