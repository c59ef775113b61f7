package io.millrace.client.internal.engine;

import io.millrace.client.internal.engine.RecordSource.Unfinished;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.common.TopicPartition;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/**
 * Finds the stalled partitions of a consumer, and logs each stall when it begins. A partition is
 * stalled if its {@linkplain RecordSource#unfinished unfinished work} is older than 20 seconds, or
 * than a longer handler timeout. The cause may be failures, a handler that hangs, a busy executor
 * or a missing ack. Guarded by the session lock.
 */
public final class StallMonitor {

  /** How often the owner should call {@link #check}. */
  public static final long CHECK_NANOS = TimeUnit.SECONDS.toNanos(1);

  private static final long MIN_AGE_NANOS = TimeUnit.SECONDS.toNanos(20);

  private final Engine<?> engine;
  private final long maxAgeNanos;
  private final RateLimitedLog log;

  private Set<TopicPartition> stalledPartitions = Set.of();
  private boolean hadOutage;
  private List<Stall> stalls = List.of();

  public StallMonitor(Engine<?> engine, Duration handlerTimeout, RateLimitedLog log) {
    this.engine = engine;
    this.maxAgeNanos = Math.max(MIN_AGE_NANOS, handlerTimeout.toNanos());
    this.log = log;
  }

  /** Returns the stalls that the last check has found, beginning with the most telling one. */
  public List<Stall> stalls() {
    return stalls;
  }

  public void check() {
    long now = engine.clock.getAsLong();
    Map<TopicPartition, Stall> found = new LinkedHashMap<>();
    engine
        .source
        .unfinished()
        .filter(work -> now - work.sinceNanos() >= maxAgeNanos)
        .filter(work -> work.failure() == null || !engine.isPaused())
        .sorted(Comparator.comparingLong(Unfinished::sinceNanos))
        .forEach(work -> found.computeIfAbsent(work.partition(), key -> describe(work, now)));
    found.forEach((partition, stall) -> logIf(!stalledPartitions.contains(partition), stall));
    stalledPartitions = found.keySet();
    stalls = new ArrayList<>(found.values());

    Optional<Stall> outage =
        engine
            .breaker
            .outage(now)
            .filter(each -> now - each.sinceNanos() >= MIN_AGE_NANOS && !engine.isPaused());
    if (outage.isPresent()) {
      logIf(!hadOutage, outage.get());
      stalls.add(0, outage.get());
    }
    hadOutage = outage.isPresent();
  }

  private void logIf(boolean isNew, Stall stall) {
    if (isNew) {
      log.warn(stall.reason(), null);
    }
  }

  private static Stall describe(Unfinished work, long now) {
    long seconds = TimeUnit.NANOSECONDS.toSeconds(now - work.sinceNanos());
    String reason =
        work.failure() == null
            ? "offset %d of %s is unfinished after %d s; look for a handler that hangs, a busy executor or a missing ack, or raise handlerTimeout"
                .formatted(work.offset(), work.partition(), seconds)
            : "offset %d of %s has been failing for at least %d s; %s"
                .formatted(work.offset(), work.partition(), seconds, work.failure());
    return new Stall(work.sinceNanos(), reason);
  }
}
