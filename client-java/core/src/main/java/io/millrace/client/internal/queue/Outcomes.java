package io.millrace.client.internal.queue;

import io.millrace.client.internal.engine.Counters;
import io.millrace.client.internal.engine.RecordSource.Unfinished;
import io.millrace.client.internal.util.Ticks;
import io.millrace.protocol.message.SettleAction;
import io.millrace.protocol.message.Settlement;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/**
 * Counts what has become of a consumer's records, and remembers in which partitions they keep
 * failing. Guarded by the session's lock.
 */
final class Outcomes {

  /** How long a failure is remembered without another. That spans the default backoffs. */
  private static final long FAILURE_MEMORY_NANOS = TimeUnit.SECONDS.toNanos(40);

  /** Failures that have ended sooner than this were passing, and are no stall. */
  private static final long MIN_FAILING_NANOS = TimeUnit.SECONDS.toNanos(10);

  /** The failures in a partition since this consumer has last finished one of its records. */
  private record Failing(Unfinished work, long lastNanos) {}

  final Counters counters = new Counters();

  private final Map<Integer, Failing> failing = new HashMap<>();

  /** Counts the settlement of a record that the application has had. */
  void count(Delivery delivery, Settlement action, int maxAttempts) {
    boolean acked = action.getAction() == SettleAction.SETTLE_ACK;
    boolean rejected = action.getAction() == SettleAction.SETTLE_REJECT;
    boolean retried = action.getAction() == SettleAction.SETTLE_RETRY;
    boolean dead = rejected || (retried && (delivery.lastAttempt || maxAttempts == 1));
    counters.handled += acked ? 1 : 0;
    counters.deadLetters += dead ? 1 : 0;
    counters.failed += rejected || retried ? 1 : 0;
    // A dead letter ends the failures only if no other record has failed since its last attempt.
    Failing latest = failing.get(delivery.record.partition());
    if (acked || (dead && latest != null && latest.work.offset() == delivery.record.offset())) {
      failing.remove(delivery.record.partition());
    }
  }

  void noteFailure(Delivery delivery, String reason) {
    long now = Ticks.now();
    Failing earlier = failing.get(delivery.record.partition());
    long sinceNanos = earlier == null ? now : earlier.work.sinceNanos();
    failing.put(
        delivery.record.partition(), new Failing(delivery.unfinished(sinceNanos, reason), now));
  }

  /**
   * Another consumer may have finished a record that has failed here. So the failures of a
   * partition count only up to the latest one, and are forgotten when they stop.
   */
  Stream<Unfinished> failing() {
    long now = Ticks.now();
    failing.values().removeIf(each -> now - each.lastNanos > FAILURE_MEMORY_NANOS);
    return failing.values().stream()
        .filter(each -> each.lastNanos - each.work.sinceNanos() >= MIN_FAILING_NANOS)
        .map(Failing::work);
  }
}
