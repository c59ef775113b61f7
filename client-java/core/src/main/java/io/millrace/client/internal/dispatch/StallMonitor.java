package io.millrace.client.internal.dispatch;

import io.millrace.client.consumer.ConsumerConfig;
import io.millrace.client.internal.group.Counters;
import io.millrace.client.internal.group.GroupSession;
import io.millrace.client.internal.group.ParkedRecords;
import io.millrace.client.internal.handle.Slowdown;
import io.millrace.client.internal.handle.Stall;
import io.millrace.client.internal.util.RateLimitedLog;
import io.millrace.client.internal.util.Ticks;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds out once a second whether a group member has stopped making progress, and logs that. The
 * cause may be failures, a handler that hangs, or records that are never acknowledged. Guarded by
 * the session lock.
 */
final class StallMonitor {

  private static final Logger LOG = LoggerFactory.getLogger(StallMonitor.class);

  private static final long CHECK_NANOS = TimeUnit.SECONDS.toNanos(1);

  /** How long the application may take for a record, unless it has a longer handler timeout. */
  private static final long HANDLER_NANOS = TimeUnit.SECONDS.toNanos(20);

  private final GroupSession session;
  private final TaskScheduler scheduler;
  private final BooleanSupplier paused;
  private final RateLimitedLog log;

  private long finished;
  private long progressNanos = Ticks.now();
  private boolean logged;

  StallMonitor(GroupSession session, TaskScheduler scheduler, BooleanSupplier paused) {
    this.session = session;
    this.scheduler = scheduler;
    this.paused = paused;
    this.log = new RateLimitedLog(LOG, session.config().group(), session.lock()::defer);
  }

  void check() {
    if (!session.isClosing()) {
      Optional<Stall> stall = stall();
      if (stall.isPresent() && !logged) {
        log.warn(stall.get().reason(), null);
      }
      logged = stall.isPresent();
      session.schedule(this::check, CHECK_NANOS);
    }
  }

  /**
   * Notes any progress, and returns the current stall. A single unfinished record is no stall,
   * because nothing waits for it.
   */
  Optional<Stall> stall() {
    long now = Ticks.now();
    Counters counters = session.counters();
    long total = counters.handled + counters.deadLetters + counters.dropped;
    long unfinished = session.unacknowledged();
    boolean idle =
        unfinished < Math.min(2, session.fetcher().prefetchRecords()) || paused.getAsBoolean();
    if (idle || total != finished) {
      finished = total;
      progressNanos = now;
    }
    if (idle && !scheduler.slowdown.isActive()) {
      return Optional.empty();
    }
    return scheduler
        .slowdown
        .stall(now)
        .or(() -> lackOfProgress(unfinished, now).map(reason -> new Stall(progressNanos, reason)));
  }

  private Optional<String> lackOfProgress(long unfinished, long now) {
    ConsumerConfig config = session.config();
    ParkedRecords parked = session.parked();
    long waitedNanos = now - progressNanos;
    boolean retrying = scheduler.hasWaitingRetries();
    if (retrying && parked.isFull()) {
      return Optional.of(
          "%d records wait behind retries and fill prefetch.bytes, so other keys wait too; throw PermanentFailureException if a retry cannot help"
              .formatted(parked.count()));
    }
    if (retrying && parked.count() == unfinished && waitedNanos >= Slowdown.STALL_NANOS) {
      return Optional.of("all %d unfinished records wait behind retries".formatted(unfinished));
    }
    if (waitedNanos
        >= Math.max(HANDLER_NANOS, config.handlerTimeout().toNanos())
            + config.batchWait().toNanos()) {
      return Optional.of(
          "none of %d records has finished in %d s; look for a handler that hangs or a missing ack, or raise handlerTimeout"
              .formatted(unfinished, TimeUnit.NANOSECONDS.toSeconds(waitedNanos)));
    }
    return Optional.empty();
  }
}
