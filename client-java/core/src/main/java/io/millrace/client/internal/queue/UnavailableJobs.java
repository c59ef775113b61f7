package io.millrace.client.internal.queue;

import io.millrace.client.internal.engine.Lane;
import io.millrace.client.internal.util.Ticks;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;

/**
 * Remembers the jobs that have found a dependency unavailable. They use no attempt, so the leader
 * delivers them again like any job that was released. Without this memory, their backoff would not
 * grow, and those that have failed alone would keep failing the batches of the others.
 *
 * <p>Guarded by the session's lock.
 */
final class UnavailableJobs {

  /** A job that is forgotten counts as not having failed alone. */
  private static final int MAX_JOBS = 50_000;

  /** Longer than any backoff of these jobs. */
  private static final long MEMORY_NANOS = TimeUnit.SECONDS.toNanos(10);

  /** The jobs that have failed alone and how often each has waited, the latest last. */
  private final Map<Delivery.Job, Integer> waits = new LinkedHashMap<>();

  private long expectedUntilNanos;

  /** Notes a job that returns to its leader without having used an attempt. */
  void remember(Delivery delivery, String queue) {
    if (delivery.lane != Lane.RETRY) {
      expectedUntilNanos = Ticks.now() + MEMORY_NANOS;
    }
    if (delivery.lane == Lane.UNAVAILABLE_ALONE) {
      waits.put(delivery.job(queue), delivery.waits);
      if (waits.size() > MAX_JOBS) {
        waits.remove(waits.keySet().iterator().next());
      }
    }
  }

  /** Restores what is known of a job that has arrived. */
  void recall(Delivery delivery, String queue) {
    if (delivery.isRetry()) {
      Integer earlier = waits.remove(delivery.job(queue));
      delivery.lane = earlier == null ? laneOfRedeliveries() : Lane.UNAVAILABLE_ALONE;
      delivery.failedAlone |= earlier != null;
      delivery.waits = earlier == null ? 0 : earlier;
    }
  }

  /** The leader keeps all redeliveries in one line, so the strictest limit applies to them all. */
  Lane laneOfRedeliveries() {
    return Ticks.now() < expectedUntilNanos ? Lane.UNAVAILABLE : Lane.RETRY;
  }
}
