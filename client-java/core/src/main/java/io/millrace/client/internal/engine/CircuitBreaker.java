package io.millrace.client.internal.engine;

import io.millrace.client.internal.util.Backoff;
import io.millrace.common.TopicPartition;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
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
 * <p><b>Partial outages.</b> Some records may be refused again and again while others succeed. They
 * may be the only ones that need the dependency, or their claim may be false. Pausing for them
 * would hold back all others, so they are only postponed, for as long as most new records succeed.
 * A record has a <em>strike</em> against it if it is refused again, although nothing has confirmed
 * an outage while others succeeded:
 *
 * <pre>
 * A is refused          the breaker opens
 * B succeeds            it closes
 * A is refused twice    two strikes: A is postponed each time, and nothing else waits
 * A is refused again    an ordinary failure from now on
 * C is refused          that confirms an outage: A and C are postponed, and use no attempt
 * ten more are refused  most new records are refused: the breaker opens
 * </pre>
 *
 * <p>The success of a refused record confirms an outage too, as it does under a rate limit. Records
 * that are refused at the same time back each other up, so the strikes that each may have grow with
 * the square of their number. One record is believed for 10 s, two for 40 s and ten for 17 minutes.
 *
 * <p>False claims often come in runs, so the trial is the newest record that the consumer holds. In
 * the worst case, all records that can run make false claims. That cannot be told from an outage,
 * so they wait, and the consumer reports a stall.
 *
 * <p>Times are in nanoseconds of the engine's clock. Guarded by the session lock.
 */
public final class CircuitBreaker {

  private static final Backoff BACKOFF = new Backoff(100, 5_000);

  /** Another trial starts after this time, so that one long call cannot idle all workers. */
  private static final long TRIAL_NANOS = TimeUnit.SECONDS.toNanos(5);

  /**
   * After so many refused trials, which take about 45 s, a trial is a single record. Otherwise, one
   * false claim would stop a consumer forever if its batch holds a record of every key.
   */
  private static final int BATCH_TRIALS = 13;

  /** How long a refusal is remembered, and an outage counts as partial, without a further sign. */
  private static final long MEMORY_NANOS = TimeUnit.SECONDS.toNanos(40);

  private static final long HEAD_START_NANOS = TimeUnit.MILLISECONDS.toNanos(200);
  private static final int MAX_STRIKES = 2;

  /** So many successes are enough for a strike, and outweigh at most so many refusals. */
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

  /** The records that have lately been refused alone, and until when each counts, latest last. */
  private final Map<Position, Long> claimants = new LinkedHashMap<>();

  /** The records that have succeeded since an outage was last confirmed. */
  private long successes;

  /** By how many the successes outnumber the new refusals, since the breaker last opened. */
  private int margin;

  private long partialUntilNanos = Long.MIN_VALUE;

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

  /** Returns whether a record has been refused, and has not succeeded since. */
  public boolean hasRefused(HeldRecord record) {
    return strikes.containsKey(Position.of(record));
  }

  /** Returns the time before which no call may start. */
  long pausedUntilNanos() {
    return pausedUntilNanos;
  }

  /** Returns the most records for the next call. */
  int limit(int batchSize) {
    return openings > BATCH_TRIALS ? 1 : batchSize;
  }

  /** After a refused trial, retries wait a little longer, so that a new record gets the next. */
  long retriesPausedUntilNanos() {
    return openings > 1 ? pausedUntilNanos + HEAD_START_NANOS : 0;
  }

  void callStarted(long now) {
    if (isOpen()) {
      if (hasNothingToTry(now)) {
        firstOpenedNanos = now;
      }
      pausedUntilNanos = now + TRIAL_NANOS;
    }
  }

  /** A trial is long overdue, for example because another consumer has done the refused jobs. */
  private boolean hasNothingToTry(long now) {
    return now >= pausedUntilNanos + TRIAL_NANOS;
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
    // A record that is taken out of a refused batch says nothing about the rest of that batch.
    boolean mayConfirm = openings <= BATCH_TRIALS;
    if (responded(records.get(0))) {
      successes += records.size();
      margin = Math.min(CONVINCING_SUCCESSES, margin + 1);
    }
    for (int i = 0; i < records.size() && !strikes.isEmpty(); i++) {
      Position position = Position.of(records.get(i));
      claimants.remove(position);
      Integer earlier = strikes.remove(position);
      if (mayConfirm && earlier != null && earlier <= MAX_STRIKES) {
        successes = 0;
        margin = 0;
        partialUntilNanos = Long.MIN_VALUE;
      }
    }
  }

  /** Notes a refused call. Returns false if its claim is to count as an ordinary failure. */
  boolean refused(List<? extends HeldRecord> records, Failure failure, long now) {
    List<Position> positions = records.stream().map(Position::of).toList();
    OptionalInt earlier =
        positions.stream().map(strikes::get).filter(Objects::nonNull).mapToInt(n -> n).max();
    if (earlier.isEmpty()) {
      successes = 0;
      margin--;
    } else if (margin > 0) {
      partialUntilNanos = now + MEMORY_NANOS;
    }
    boolean isBatch = records.size() > 1;
    // A batch needs little evidence, because an ordinary failure only has it probed and split.
    int needed = isBatch ? 1 : Math.min(strikes.size(), CONVINCING_SUCCESSES);
    long backing = isBatch ? 1 : addClaimant(positions.get(0), failure, now);
    int count = earlier.isPresent() && successes >= needed ? earlier.getAsInt() + 1 : 0;
    // The records of a batch get no more strikes from it than it takes to have it split.
    int shared = isBatch ? Math.min(count, MAX_STRIKES + 1) : count;
    for (Position position : positions) {
      strikes.merge(position, shared, (own, next) -> next == 0 ? 0 : Math.max(own, next));
    }
    while (strikes.size() > MAX_REMEMBERED) {
      strikes.remove(strikes.keySet().iterator().next());
    }
    if (margin <= 0 || now >= partialUntilNanos) {
      open(records.get(0), failure, now);
    }
    return count <= MAX_STRIKES * backing * backing;
  }

  /**
   * Returns the number of claimants. Those that have not returned are dead letters or elsewhere.
   */
  private int addClaimant(Position position, Failure failure, long now) {
    claimants.remove(position);
    Iterator<Long> oldest = claimants.values().iterator();
    while (oldest.hasNext() && (oldest.next() <= now || claimants.size() >= MAX_REMEMBERED)) {
      oldest.remove();
    }
    claimants.put(position, now + failure.retryAfterNanos() + MEMORY_NANOS);
    return claimants.size();
  }

  private void open(HeldRecord first, Failure failure, long now) {
    margin = 0;
    if (first.startedNanos > openedNanos) {
      if (!isOpen()) {
        firstOpenedNanos = now;
        counters.outages++;
      }
      openedNanos = now;
      pausedUntilNanos = now + BACKOFF.nanos(openings++, random);
      reason = failure.reason() + " (at " + first + ")";
    }
    if (isOpen()) {
      pausedUntilNanos = Math.max(pausedUntilNanos, now + failure.retryAfterNanos());
    }
  }

  Optional<Stall> outage(long now) {
    return isOpen() && !hasNothingToTry(now)
        ? Optional.of(
            new Stall(firstOpenedNanos, "paused until a dependency is available: " + reason))
        : Optional.empty();
  }
}
