package io.millrace.client.internal.engine;

import static io.millrace.client.consumer.FailureKind.PERMANENT;
import static io.millrace.client.consumer.FailureKind.POSTPONED;
import static io.millrace.client.consumer.FailureKind.UNAVAILABLE;
import static io.millrace.client.consumer.FailureKind.UNKNOWN;
import static org.assertj.core.api.Assertions.assertThat;

import io.millrace.client.consumer.FailureKind;
import io.millrace.client.errors.UnavailableException;
import io.millrace.client.internal.group.source.ModelSource;
import io.millrace.client.internal.group.source.ModelSource.Item;
import io.millrace.client.internal.util.Backoff;
import io.millrace.client.internal.util.Ticks;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.PriorityQueue;
import java.util.Random;
import java.util.function.IntPredicate;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Runs the engine against bad records, outages and rate limits, in simulated time. Each scenario
 * has a backlog of 20,000 records, eight workers and calls of 2 ms, unless it says otherwise. The
 * seed is {@code -Dmillrace.seed}.
 */
class EngineScenariosIT {

  private static final long SEED = Long.getLong("millrace.seed", 0);
  private static final int RECORDS = 20_000;
  private static final double SECOND = 1e9;
  private static final Exception CAUSE = new Exception("simulated");

  /** The application and what it depends on. */
  private interface Downstream {
    /** Returns the kind of failure of a call that starts now, or null. */
    FailureKind call(double seconds, List<Item> records);
  }

  private static Downstream badRecords(IntPredicate isBad, FailureKind kind) {
    return (now, records) -> records.stream().anyMatch(item -> isBad.test(item.id)) ? kind : null;
  }

  private static Downstream outage(int seconds, FailureKind kind) {
    return (now, records) -> now < seconds ? kind : null;
  }

  private static Downstream rateLimit(int perSecond, int burst, FailureKind kind) {
    return new Downstream() {
      double tokens = burst;
      double last;

      @Override
      public FailureKind call(double now, List<Item> records) {
        tokens = Math.min(burst, tokens + (now - last) * perSecond);
        last = now;
        if (tokens < 1) {
          return kind;
        }
        tokens--;
        return null;
      }
    };
  }

  private static final class Run {
    private record Event(long nanos, long sequence, Runnable action) {}

    int records = RECORDS;
    int keys = RECORDS;
    int workers = 8;
    double callSeconds = 0.002;
    double failingCallSeconds = 0.002;
    double horizonSeconds = 3_600;
    Throwable cause = CAUSE;
    boolean hasQueueDefaults;

    ModelSource source;
    final List<Integer> callSizes = new ArrayList<>();
    final List<Double> failureSeconds = new ArrayList<>();
    double lastStoredSeconds;

    private final PriorityQueue<Event> events =
        new PriorityQueue<>(Comparator.comparingLong(Event::nanos).thenComparing(Event::sequence));
    private final int batch;
    private final Downstream downstream;
    private long now;
    private int busy;

    Run(int batch, Downstream downstream) {
      this.batch = batch;
      this.downstream = downstream;
    }

    Run run() {
      source = new ModelSource(records, keys, () -> now, SEED);
      if (hasQueueDefaults) {
        source.maxAttempts = 7;
        source.lastAttemptAlone = true;
        source.backoff = new Backoff(1_000, 300_000);
      }
      Engine<Item> engine = source.engine;
      while (seconds() < horizonSeconds) {
        List<Item> taken = busy < workers ? engine.take(batch) : List.of();
        if (!taken.isEmpty()) {
          busy++;
          call(new Attempt<>(engine, taken));
          continue;
        }
        long next = busy < workers ? engine.nextTakeNanos(batch) : Ticks.NEVER;
        if (!events.isEmpty() && events.peek().nanos <= next) {
          now = events.peek().nanos;
          events.poll().action.run();
        } else if (next == Ticks.NEVER) {
          break;
        } else if (next <= now) {
          throw new AssertionError("an idle worker would spin");
        } else {
          now = next;
        }
      }
      return this;
    }

    private void call(Attempt<Item> attempt) {
      List<Item> call = attempt.nextCall();
      if (call.isEmpty()) {
        busy--;
        return;
      }
      callSizes.add(call.size());
      FailureKind kind = downstream.call(seconds(), call);
      Runnable end =
          () -> {
            if (kind == null) {
              lastStoredSeconds = seconds();
              attempt.succeeded();
            } else {
              failureSeconds.add(seconds());
              attempt.failed(new Failure(cause, kind));
            }
            call(attempt);
          };
      long duration = (long) ((kind == null ? callSeconds : failingCallSeconds) * SECOND);
      events.add(new Event(now + duration, callSizes.size(), end));
    }

    double seconds() {
      return now / SECOND;
    }

    void assertDeadLettersAre(IntPredicate isBad) {
      List<Integer> bad = IntStream.range(0, records).filter(isBad).boxed().toList();
      assertThat(source.dead.stream().sorted().toList()).isEqualTo(bad);
      assertThat(source.stored.size()).isEqualTo(records - bad.size());
    }
  }

  /** Of each {@code period} records, the first {@code bad} ones are bad. */
  @ParameterizedTest
  @CsvSource(
      textBlock =
          """
          # batch, bad, period, kind, seconds until all good records are stored
          1, 0, 1, UNKNOWN, 5.1
          1, 1, 1000, UNKNOWN, 5.1
          1, 1, 100, UNKNOWN, 5.5
          1, 100, 10000, UNKNOWN, 5.5
          1, 3, 10, UNKNOWN, 10
          1, 1, 1000, PERMANENT, 5.1
          1, 1, 100, PERMANENT, 5.1
          1, 100, 10000, PERMANENT, 5.1
          1, 3, 10, PERMANENT, 5.1
          500, 0, 1, UNKNOWN, 0.1
          500, 1, 1000, UNKNOWN, 2
          500, 1, 100, UNKNOWN, 4
          500, 100, 10000, UNKNOWN, 70
          500, 3, 10, UNKNOWN, 60
          500, 1, 1000, PERMANENT, 0.2
          500, 1, 100, PERMANENT, 1
          500, 100, 10000, PERMANENT, 0.5
          500, 3, 10, PERMANENT, 7
          """)
  void onlyBadRecordsAreDeadLetteredAndGoodOnesDoNotWaitForThem(
      int batch, int bad, int period, FailureKind kind, double seconds) {
    IntPredicate isBad = id -> id % period < bad;
    Run run = new Run(batch, badRecords(isBad, kind)).run();

    run.assertDeadLettersAre(isBad);
    assertThat(run.lastStoredSeconds).isLessThan(seconds);
    assertThat(run.seconds()).isLessThan(120);
  }

  /** Most probes fail here, which looks like an outage. The batches then wait as a whole. */
  @Test
  void goodRecordsAmongMostlyBadOnesAreFoundInTheEnd() {
    IntPredicate isBad = id -> id < 1_000 && id % 10 != 0;
    Run run = new Run(500, badRecords(isBad, UNKNOWN));
    run.records = run.keys = 2_000;
    run.workers = 1;

    run.run().assertDeadLettersAre(isBad);
    assertThat(run.lastStoredSeconds).isLessThan(200);
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 500})
  void permanentFailuresDrainAtFullSpeed(int batch) {
    Run run = new Run(batch, badRecords(id -> true, PERMANENT)).run();

    run.assertDeadLettersAre(id -> true);
    assertThat(run.seconds()).isLessThan(11);
  }

  @ParameterizedTest
  @CsvSource({"1, 8", "1, 1000", "500, 8"})
  void backlogInWhichEverythingFailsIsRetriedTenTimesASecond(int batch, int workers) {
    Run run = new Run(batch, badRecords(id -> true, UNKNOWN));
    run.workers = workers;
    run.horizonSeconds = 200;
    run.run();

    int callsPerRetry = batch == 1 ? 1 : 2; // A batch and its probe.
    assertThat(run.failureSeconds.stream().filter(seconds -> seconds >= 100).count())
        .isBetween(900L * callsPerRetry, 1_010L * callsPerRetry);
    assertThat(run.source.dead).isEmpty();
  }

  @ParameterizedTest
  @CsvSource(
      textBlock =
          """
          # batch, keys, seconds, kind, most calls beyond those that store the records
          1, 20000, 30, UNKNOWN, 20400
          1, 20000, 180, UNKNOWN, 22000
          1, 100, 30, UNKNOWN, 450
          1, 1, 30, UNKNOWN, 15
          500, 20000, 30, UNKNOWN, 800
          500, 20000, 180, UNKNOWN, 4000
          500, 100, 30, UNKNOWN, 800
          500, 1, 30, UNKNOWN, 30
          1, 20000, 30, UNAVAILABLE, 1350
          1, 20000, 180, UNAVAILABLE, 2850
          1, 100, 1800, UNAVAILABLE, 18200
          1, 1, 1800, UNAVAILABLE, 400
          500, 20000, 30, UNAVAILABLE, 800
          500, 20000, 180, UNAVAILABLE, 4000
          500, 100, 1800, UNAVAILABLE, 36200
          """)
  void outageDeadLettersNothing(int batch, int keys, int seconds, FailureKind kind, int calls) {
    Run run = new Run(batch, outage(seconds, kind));
    run.keys = keys;
    run.run();

    run.assertDeadLettersAre(id -> false);
    double workSeconds = run.callSeconds * RECORDS / batch / Math.min(keys, run.workers);
    assertThat(run.seconds()).isLessThan(seconds + workSeconds + 7);
    assertThat(run.callSizes.size()).isLessThan(RECORDS / batch + calls);
  }

  @ParameterizedTest
  @CsvSource(
      textBlock =
          """
          # records, batch, workers, calls per second, burst, call seconds, kind, most seconds
          1000, 1, 1, 20, 20, 0.002, UNKNOWN, 60
          20000, 1, 8, 20, 20, 0.002, UNKNOWN, 1100
          10000, 500, 1, 2, 1, 0.0002, UNKNOWN, 50
          10000, 500, 8, 2, 1, 0.0002, UNKNOWN, 50
          50000, 500, 1, 5, 5, 0.02, UNKNOWN, 60
          50000, 500, 8, 5, 5, 0.02, UNKNOWN, 60
          1000, 1, 1, 20, 20, 0.002, UNAVAILABLE, 60
          20000, 1, 8, 20, 20, 0.002, UNAVAILABLE, 1100
          1000, 1, 1, 5, 1, 0.002, UNAVAILABLE, 450
          10000, 500, 1, 2, 1, 0.0002, UNAVAILABLE, 70
          10000, 500, 8, 2, 1, 0.0002, UNAVAILABLE, 70
          50000, 500, 1, 5, 5, 0.02, UNAVAILABLE, 60
          50000, 500, 8, 5, 5, 0.02, UNAVAILABLE, 60
          10000, 500, 1, 2, 1, 0.0002, POSTPONED, 60
          """)
  void rateLimitDeadLettersNothing(
      int records,
      int batch,
      int workers,
      int perSecond,
      int burst,
      double callSeconds,
      FailureKind kind,
      int seconds) {
    Run run = new Run(batch, rateLimit(perSecond, burst, kind));
    run.records = run.keys = records;
    run.workers = workers;
    run.callSeconds = run.failingCallSeconds = callSeconds;
    run.run();

    run.assertDeadLettersAre(id -> false);
    assertThat(run.seconds()).isLessThan(seconds);
    if (kind != UNKNOWN) {
      assertThat(run.source.attemptsUsed).isZero();
    }
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 500})
  void longOutageDoesNotUseUpTheFewAttemptsOfAQueue(int batch) {
    Run run = new Run(batch, outage(180, UNKNOWN));
    run.hasQueueDefaults = true;

    run.run().assertDeadLettersAre(id -> false);
  }

  @ParameterizedTest
  @CsvSource({"2000, 1, 20, 20", "2000, 1, 2, 1", "100000, 500, 2, 1"})
  void reportedRateLimitDoesNotUseUpTheFewAttemptsOfAQueue(
      int records, int batch, int perSecond, int burst) {
    Run run = new Run(batch, rateLimit(perSecond, burst, UNAVAILABLE));
    run.records = run.keys = records;
    run.hasQueueDefaults = true;

    run.run().assertDeadLettersAre(id -> false);
  }

  /** Of each {@code period} records, the first {@code affected} ones need the dependency. */
  @ParameterizedTest
  @CsvSource(
      textBlock =
          """
          # batch, affected, period, seconds until all other records are stored
          1, 1, 20000, 5.1
          1, 1, 100, 5.1
          1, 100, 10000, 5.1
          1, 7, 10, 5.1
          1, 999, 20000, 5.1
          1, 2000, 20000, 210
          500, 1, 20000, 1
          500, 1, 100, 3
          500, 100, 10000, 350
          500, 2000, 20000, 1
          """)
  void recordsWhoseDependencyIsDownWaitWithoutALimitAndOthersPassThem(
      int batch, int affected, int period, double seconds) {
    IntPredicate isAffected = id -> id % period < affected;
    Run run = new Run(batch, badRecords(isAffected, UNAVAILABLE));
    run.horizonSeconds = 600;
    run.run();

    assertThat(run.source.dead).isEmpty();
    assertThat(run.source.attemptsUsed).isZero();
    assertThat(run.source.stored).hasSize(RECORDS - RECORDS / period * affected);
    assertThat(run.lastStoredSeconds).isLessThan(seconds);
    int callsPerRetry = batch == 1 ? 1 : 2; // A batch and its probe.
    assertThat(run.failureSeconds.stream().filter(second -> second >= 500).count())
        .isBetween(1L, 1_010L * callsPerRetry);
  }

  /** Most probes fail here, so the batches advance at the pace of the retry budget. */
  @ParameterizedTest
  @ValueSource(strings = {"UNKNOWN", "UNAVAILABLE"})
  void batchesOfMostlyFailingRecordsGiveUpNoGoodOne(FailureKind kind) {
    IntPredicate isBad = id -> id % 10 < 7;
    Run run = new Run(500, badRecords(isBad, kind));
    run.horizonSeconds = 600;
    run.run();

    assertThat(run.source.dead).allMatch(isBad::test);
    assertThat(run.source.stored).hasSizeGreaterThan(1_500);
  }

  /** New records succeed all the time here, which must not earn the failing ones more retries. */
  @Test
  void budgetOfUnavailableRecordsHoldsBesideHealthyTraffic() {
    Run run = new Run(1, badRecords(id -> id < 900, UNAVAILABLE));
    run.records = run.keys = 200_000;
    run.horizonSeconds = 40;
    run.run();

    assertThat(run.failureSeconds).hasSizeBetween(900 + 350, 900 + 410);
  }

  @Test
  void ordinaryRetryDoesNotWaitBehindUnavailableRecords() {
    Downstream tenant = badRecords(id -> id < 900, UNAVAILABLE);
    Run run =
        new Run(
            1,
            (now, call) ->
                call.get(0).id == 10_000 && call.get(0).failures == 0
                    ? UNKNOWN
                    : tenant.call(now, call));
    run.horizonSeconds = 6;

    assertThat(run.run().source.stored).contains(10_000);
  }

  /** Two tenants are down. One has a single record, and returns after ten minutes. */
  @Test
  void recordIsFoundInABatchOfOthersWhoseDependencyStaysDown() {
    Downstream others = badRecords(id -> id != 7, UNAVAILABLE);
    Run run = new Run(500, (now, call) -> now < 600 ? UNAVAILABLE : others.call(now, call));
    run.records = run.keys = 200;
    run.horizonSeconds = 700;

    assertThat(run.run().source.stored).containsExactly(7);
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 500})
  void badRecordEndsAfterItsAttemptsWhileOtherCallsFailByChance(int batch) {
    var dice = new Random(SEED);
    List<Integer> attempts = new ArrayList<>();
    Run run =
        new Run(
            batch,
            (now, call) -> {
              if (call.size() == 1 && call.get(0).id == 7) {
                attempts.add(call.get(0).failures + 1);
              }
              boolean bad = call.stream().anyMatch(item -> item.id == 7);
              return bad || dice.nextInt(50) == 0 ? UNKNOWN : null;
            });

    run.run().assertDeadLettersAre(id -> id == 7);
    assertThat(attempts).doesNotHaveDuplicates().endsWith(14, 15, 16);
    assertThat(run.seconds()).isLessThan(70);
  }

  /** A rate limit lets some retries succeed, which must not give the others more attempts. */
  @Test
  void noRecordGetsMoreThanItsAttempts() {
    int[] calls = new int[RECORDS];
    Downstream limit = rateLimit(2, 1, UNKNOWN);
    Run run =
        new Run(
            1,
            (now, call) -> {
              calls[call.get(0).id]++;
              return limit.call(now, call);
            });
    run.records = run.keys = 2_000;
    run.hasQueueDefaults = true;
    run.run();

    assertThat(IntStream.of(calls).max()).hasValue(7);
    assertThat(run.source.dead).isNotEmpty().allMatch(id -> calls[id] == 7);
  }

  @Test
  void burstOfBadRecordsDoesNotHoldBackFirstAttempts() {
    Run run = new Run(1, badRecords(id -> id < 40_000, UNKNOWN));
    run.records = run.keys = 45_000;
    run.horizonSeconds = 12;

    assertThat(run.run().source.stored).hasSize(5_000);
  }

  /** Each of these keys is a customer whose own dependency is down. */
  @ParameterizedTest
  @CsvSource({"1, 3, 120", "1, 10, 900", "500, 10, 900"})
  void outageOfAFewKeysDeadLettersNothing(int batch, int keys, int seconds) {
    Downstream affected = badRecords(id -> id % 100 < keys, UNAVAILABLE);
    Run run = new Run(batch, (now, call) -> now < seconds ? affected.call(now, call) : null);
    run.keys = 100;

    run.run().assertDeadLettersAre(id -> false);
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 500})
  void keyWaitsBehindARecordWhoseDependencyIsDown(int batch) {
    Run run = new Run(batch, badRecords(id -> id == 7, UNAVAILABLE));
    run.keys = 1;
    run.run();

    assertThat(run.source.stored).containsExactly(0, 1, 2, 3, 4, 5, 6);
    assertThat(run.source.dead).isEmpty();
    assertThat(run.source.attemptsUsed).isZero();
  }

  /** So many of 20 records need the dependency. The handler finishes the others without it. */
  @ParameterizedTest
  @CsvSource({"100, 15", "20000, 15", "100, 1"})
  void partialOutageUsesNoAttempt(int keys, int affected) {
    Run run =
        new Run(
            1,
            (now, call) -> now < 900 && call.get(0).id % 397 % 20 < affected ? UNAVAILABLE : null);
    run.keys = keys;

    run.run().assertDeadLettersAre(id -> false);
    assertThat(run.source.attemptsUsed).isZero();
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 500})
  void retryAfterPausesAllCalls(int batch) {
    Run run = new Run(batch, outage(1, UNAVAILABLE));
    run.cause = new IllegalStateException(new UnavailableException("429", Duration.ofMinutes(1)));
    run.run();

    assertThat(run.failureSeconds).hasSize(run.workers);
    assertThat(run.seconds()).isBetween(60.0, 66.0);
  }

  @Test
  void batchIsSplitIfOnlySomeOfItsRecordsAskForAPause() {
    Run run = new Run(500, badRecords(id -> id % 100 == 7, UNAVAILABLE));
    run.cause = new UnavailableException("429", Duration.ofMillis(200));
    run.records = run.keys = 2_000;
    run.horizonSeconds = 600;

    assertThat(run.run().source.stored).hasSize(1_980);
  }

  @Test
  void postponedRecordsDoNotDelayOthers() {
    Run run = new Run(1, badRecords(id -> id < 300, POSTPONED));
    run.horizonSeconds = 60;
    run.run();

    assertThat(run.source.stored).hasSize(RECORDS - 300);
    assertThat(run.lastStoredSeconds).isLessThan(5.1);
    assertThat(run.source.attemptsUsed).isZero();
  }

  @Test
  void retriesThatRunIntoATimeoutLeaveTimeForNewRecords() {
    Run run = new Run(1, badRecords(id -> id < 16, UNKNOWN));
    run.failingCallSeconds = 3;

    run.run().assertDeadLettersAre(id -> id < 16);
    assertThat(run.lastStoredSeconds).isLessThan(25);
  }

  @Test
  void manySlowCallsRegainFullSpeedSoonAfterAnOutage() {
    Run run = new Run(1, outage(180, UNKNOWN));
    run.workers = 1_000;
    run.callSeconds = 0.5;

    run.run().assertDeadLettersAre(id -> false);
    assertThat(run.seconds()).isLessThan(180 + 10 + 6);
  }
}
