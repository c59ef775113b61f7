package io.millrace.client.internal.engine;

import io.millrace.client.consumer.FailureKind;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.Ticks;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.LongSupplier;
import java.util.random.RandomGenerator;

/**
 * Decides when a consumer may start records, and what a failure means for them.
 *
 * <pre>
 * PERMANENT      The record is given up.
 * POSTPONED      The records return later. They use no attempt.
 * UNKNOWN        The record uses an attempt and backs off.
 * UNAVAILABLE    The record backs off, and uses no attempt.
 * </pre>
 *
 * <p>The failures of other records may change when a record runs, through the {@link RetryBudget}
 * and the {@link CircuitBreaker}. They never change what becomes of it. {@link Attempt} finds the
 * record that has failed a batch. Guarded by the session lock.
 *
 * @param <T> how the source tracks a record
 */
public final class Engine<T extends HeldRecord> {

  /**
   * A record uses its last attempts only if it fails alone. A queue delivers the very last attempt
   * alone, so with fewer than three, one failed probe would doom a record in a long outage.
   */
  private static final int LAST_ATTEMPTS = 3;

  public final LongSupplier clock;
  public final RandomGenerator random;

  final RecordSource<T> source;
  final RateLimitedLog log;
  final CircuitBreaker breaker;

  private final RetryBudget budget;
  private final Counters counters;
  private final Backoff backoff;
  private boolean paused;

  /** Creates an engine that follows the client's clock. */
  public Engine(RecordSource<T> source, Counters counters, RateLimitedLog log, Backoff backoff) {
    this(source, counters, log, backoff, Ticks::now, Backoff.RANDOM);
  }

  /**
   * @param backoff how long a record waits for an unavailable dependency. A postponed record waits
   *     for the longest of these delays.
   */
  public Engine(
      RecordSource<T> source,
      Counters counters,
      RateLimitedLog log,
      Backoff backoff,
      LongSupplier clock,
      RandomGenerator random) {
    this.source = source;
    this.counters = counters;
    this.log = log;
    this.backoff = backoff;
    this.clock = clock;
    this.random = random;
    this.breaker = new CircuitBreaker(counters);
    this.budget = new RetryBudget(breaker);
  }

  // When records run

  /** Returns whether the application has paused the consumer. */
  public boolean isPaused() {
    return paused;
  }

  void setPaused(boolean paused) {
    this.paused = paused;
  }

  /** Returns false while the application or a {@code retryAfter} pauses the consumer. */
  public boolean mayStart() {
    long pausedUntilNanos = breaker.pausedUntilNanos();
    return !paused && (pausedUntilNanos == 0 || clock.getAsLong() >= pausedUntilNanos);
  }

  /** Returns whether an unavailable dependency limits or pauses first attempts too. */
  public boolean isHeldBack() {
    return breaker.holdsBack(clock.getAsLong());
  }

  /** Returns the time before which the retry budget lets no call of a lane start. */
  public long startNanos(Lane lane) {
    return budget.startNanos(lane);
  }

  /** Returns how many calls of a lane the retry budget lets start now. */
  public int allowance(Lane lane) {
    return budget.allowance(lane, clock.getAsLong());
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
    budget.callStarted(records.get(0), now);
  }

  /** Notes the end of the call that began with this record, before its result. */
  public void callEnded(T first) {
    budget.callEnded(first);
  }

  // What becomes of records

  /** Notes the success of records. The caller stores it. */
  public void succeeded(List<T> records) {
    breaker.responded();
    boolean anyNew = false;
    for (int i = 0; i < records.size() && !anyNew; i++) {
      anyNew = !records.get(i).failedAlone;
    }
    budget.succeeded(anyNew);
  }

  /** Notes that a polling application has got past its serdes, which is all that can be refused. */
  public void decoded() {
    breaker.responded();
  }

  /** Charges a failed attempt to the retry budget. The caller stores the failure. */
  public void attemptFailed(T record) {
    budget.failed(record, Lane.RETRY, clock.getAsLong());
  }

  /** Applies the failure of a polling consumer's serde. */
  public void failed(T record, Failure failure) {
    callEnded(record);
    callFailed(failure.kind() == FailureKind.UNAVAILABLE);
    failed(failure, Map.of(record, failure), List.of());
  }

  /** Counts a failed call for the breaker. */
  void callFailed(boolean refused) {
    if (refused) {
      breaker.refused(clock.getAsLong());
    } else {
      breaker.responded();
    }
  }

  /**
   * Applies the rule for a kind of failure.
   *
   * @param first the first failure, whose kind the others share
   * @param failures the records that count as having failed alone, at most one for each key
   * @param batch other records that wait with them, because they were in a batch that has failed
   */
  void failed(Failure first, Map<T, Failure> failures, List<T> batch) {
    switch (first.kind()) {
      case PERMANENT -> failures.forEach(this::giveUp);
      case POSTPONED -> postpone(List.copyOf(failures.keySet()), first);
      case UNKNOWN -> useAttempts(first, failures, batch);
      case UNAVAILABLE -> awaitDependency(first, failures, batch);
    }
  }

  /** The jitter keeps the batches that a rate limit has postponed from returning all at once. */
  private void postpone(List<T> records, Failure failure) {
    records.forEach(record -> record.lane = Lane.RETRY);
    source.defer(records, failure, backoff.longestNanos(random));
  }

  private void useAttempts(Failure first, Map<T, Failure> failures, List<T> batch) {
    List<T> retries = new ArrayList<>();
    failures.forEach(
        (record, failure) -> {
          attemptFailed(record);
          if (record.failures + 1 < source.maxAttempts()) {
            retries.add(record);
            log.warn(describe(record, record.failures + 1) + "; will retry", failure.cause());
          } else {
            giveUp(record, failure);
          }
        });
    List<T> untried = new ArrayList<>();
    batch.forEach(record -> (hasOnlyLastAttempts(record) ? untried : retries).add(record));
    if (!retries.isEmpty()) {
      for (T record : retries) {
        record.failures++;
        record.lane = Lane.RETRY;
      }
      source.retry(retries, first);
    }
    returnAtOnce(untried, Lane.RETRY, first);
  }

  private void awaitDependency(Failure first, Map<T, Failure> failures, List<T> batch) {
    long now = clock.getAsLong();
    (failures.isEmpty() ? List.of(first) : failures.values())
        .forEach(failure -> breaker.recordsWait(failure, now));
    failures.keySet().forEach(record -> budget.failed(record, Lane.UNAVAILABLE_ALONE, now));
    List<T> waiting = new ArrayList<>(failures.keySet());
    List<T> untried = new ArrayList<>();
    for (T record : batch) {
      boolean hasOwnBackoff = record.lane == Lane.UNAVAILABLE_ALONE;
      (hasOwnBackoff ? untried : waiting).add(record);
    }
    log.warn("a dependency is unavailable for " + waiting.get(0), first.cause());
    for (T record : waiting) {
      record.waits++;
      record.lane = failures.containsKey(record) ? Lane.UNAVAILABLE_ALONE : Lane.UNAVAILABLE;
    }
    source.defer(waiting, first, backoff.nanos(waiting.get(0).waits - 1, random));
    returnAtOnce(untried, Lane.UNAVAILABLE_ALONE, first);
  }

  /**
   * Lets the rest of a batch run again without a backoff, because only a probe of their own can
   * decide about these records. With a backoff, a batch of 500 would need 40 minutes to try each.
   */
  private void returnAtOnce(List<T> records, Lane lane, Failure failure) {
    if (!records.isEmpty()) {
      records.forEach(record -> record.lane = lane);
      source.defer(records, failure, 0);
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
