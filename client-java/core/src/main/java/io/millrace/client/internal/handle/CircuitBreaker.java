package io.millrace.client.internal.handle;

import io.millrace.client.internal.util.Backoff;
import io.millrace.common.TopicPartition;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.random.RandomGenerator;

/**
 * Pauses a consumer while the application reports that a dependency is unavailable (Nygard,
 * <i>Release It!</i>, "Circuit Breaker"). A call that reports this is <em>refused</em>.
 *
 * <pre>
 * CLOSED --a call is refused--&gt; OPEN --backoff--&gt; one trial call --any other result--&gt; CLOSED
 *                                ^----------------refused--'
 * </pre>
 *
 * <p>Calls that were already running when the breaker opened say nothing new, and are ignored.
 *
 * <p><b>False claims.</b> A record that always claims "unavailable" would pause the consumer again
 * and again, and never end. In a real outage or under a rate limit, further records are refused or
 * refused ones succeed. If neither has happened while other records succeeded, a repeated refusal
 * is a <em>strike</em>:
 *
 * <pre>
 * A is refused             the breaker opens
 * B succeeds               it closes
 * A is refused 3 times     strikes: A waits for a second each time, and nothing else does
 * A is refused again       an ordinary failure from now on
 * C is refused             a real outage after all: the breaker opens, also for A
 * </pre>
 *
 * <p>In the worst case, more than one new record in ten is refused. That counts as an outage, so
 * each refusal costs the other records a pause.
 *
 * <p>Times are in nanoseconds of the engine's clock. Guarded by the session lock.
 */
public final class CircuitBreaker {

  private static final Backoff BACKOFF = new Backoff(100, 5_000);

  /** Another trial starts after this time, so that one long call cannot idle all workers. */
  private static final long TRIAL_NANOS = TimeUnit.SECONDS.toNanos(5);

  private static final long STRIKE_NANOS = TimeUnit.SECONDS.toNanos(1);
  private static final int MAX_STRIKES = 3;

  /** A strike needs this many successes, or one for each refused record if those are fewer. */
  private static final int CONVINCING_SUCCESSES = 10;

  /** Fits the largest batch. A record that is forgotten counts as refused for the first time. */
  private static final int MAX_REMEMBERED = 50_000;

  private record Position(TopicPartition partition, long offset) {
    static Position of(HeldRecord held) {
      return new Position(held.record().topicPartition(), held.record().offset());
    }
  }

  private final RandomGenerator random;
  private final Counters counters;

  /** The refused records and their strikes. A queue's job outlives its {@link HeldRecord}. */
  private final Map<Position, Integer> strikes = new LinkedHashMap<>();

  /** The records that have succeeded since the last sign of a real outage. */
  private long successes;

  /** How often the breaker has opened since it was last closed. */
  private int openings;

  private long firstOpenedNanos;
  private long openedNanos = Long.MIN_VALUE;
  private long pausedUntilNanos;
  private String reason = "";

  CircuitBreaker(RandomGenerator random, Counters counters) {
    this.random = random;
    this.counters = counters;
  }

  public boolean isOpen() {
    return openings > 0;
  }

  /** Returns the time before which no call may start. */
  long pausedUntilNanos() {
    return pausedUntilNanos;
  }

  void callStarted(long now) {
    if (isOpen()) {
      pausedUntilNanos = now + TRIAL_NANOS;
    }
  }

  /** Notes a call that was not refused. Returns false if it is ignored. */
  boolean responded(HeldRecord first) {
    boolean counts = first.startedNanos > openedNanos;
    if (counts) {
      openings = 0;
      pausedUntilNanos = 0;
    }
    return counts;
  }

  public void succeeded(List<? extends HeldRecord> records) {
    successes += responded(records.get(0)) ? records.size() : 0;
    for (int i = 0; i < records.size() && !strikes.isEmpty(); i++) {
      Integer earlier = strikes.remove(Position.of(records.get(i)));
      if (earlier != null && earlier <= MAX_STRIKES) {
        successes = 0;
      }
    }
  }

  /** Notes a refused call. Returns false if its claim is to count as an ordinary failure. */
  boolean refused(List<? extends HeldRecord> records, Failure failure, long now) {
    List<Position> positions = records.stream().map(Position::of).toList();
    int earlier = positions.stream().mapToInt(p -> strikes.getOrDefault(p, -1)).max().orElse(-1);
    if (earlier < 0) {
      successes = 0;
    }
    boolean isStrike = earlier >= 0 && successes >= Math.min(strikes.size(), CONVINCING_SUCCESSES);
    int count = isStrike ? Math.min(earlier, MAX_STRIKES) + 1 : 0;
    positions.forEach(position -> strikes.put(position, count));
    while (strikes.size() > MAX_REMEMBERED) {
      strikes.remove(strikes.keySet().iterator().next());
    }
    if (isStrike) {
      responded(records.get(0));
    } else {
      open(records.get(0), failure, now);
    }
    return count <= MAX_STRIKES;
  }

  private void open(HeldRecord first, Failure failure, long now) {
    if (first.startedNanos > openedNanos) {
      if (!isOpen()) {
        firstOpenedNanos = now;
        counters.outages++;
      }
      openedNanos = now;
      pausedUntilNanos = now + BACKOFF.nanos(openings++, random);
      reason = failure.reason();
    }
    if (isOpen()) {
      pausedUntilNanos = Math.max(pausedUntilNanos, now + failure.retryAfterNanos());
    }
  }

  /** Returns how long the records of a call that has just been refused must wait. */
  long delayNanos(Failure failure, long now) {
    return isOpen()
        ? Math.max(0, pausedUntilNanos - now)
        : Math.max(STRIKE_NANOS, failure.retryAfterNanos());
  }

  /**
   * Describes the outage. Once a trial is long overdue, the consumer has nothing to try, for
   * example because another one has finished the refused jobs.
   */
  Optional<Stall> outage(long now) {
    return isOpen() && now < pausedUntilNanos + TRIAL_NANOS
        ? Optional.of(
            new Stall(firstOpenedNanos, "paused until a dependency is available: " + reason))
        : Optional.empty();
  }
}
