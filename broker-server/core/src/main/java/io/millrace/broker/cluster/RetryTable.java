package io.millrace.broker.cluster;

import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.common.Backoff;
import java.util.Collection;
import java.util.Map;
import java.util.TreeMap;

/** Tracks failed reconciliation steps per replica, with exponential backoff. Thread-safe. */
final class RetryTable {

  static final long INITIAL_BACKOFF_MILLIS = 500;
  static final long MAX_BACKOFF_MILLIS = 30_000;

  private record Failure(int count, Backoff backoff, long retryAtMillis, String reason) {}

  private final Map<ReplicaId, Failure> failures = new TreeMap<>();

  synchronized void failed(ReplicaId id, String reason, long nowMillis) {
    Failure before = failures.get(id);
    int count = before == null ? 1 : before.count() + 1;
    Backoff backoff =
        before == null ? new Backoff(INITIAL_BACKOFF_MILLIS, MAX_BACKOFF_MILLIS) : before.backoff();
    failures.put(id, new Failure(count, backoff, nowMillis + backoff.nextMillis(), reason));
  }

  synchronized void succeeded(ReplicaId id) {
    failures.remove(id);
  }

  synchronized void retainAll(Collection<ReplicaId> ids) {
    failures.keySet().retainAll(ids);
  }

  synchronized boolean hasFailed(ReplicaId id) {
    return failures.containsKey(id);
  }

  synchronized boolean isDue(ReplicaId id, long nowMillis) {
    Failure failure = failures.get(id);
    return failure == null || failure.retryAtMillis() <= nowMillis;
  }

  /** Returns the time until the earliest retry, or {@code Long.MAX_VALUE}. */
  synchronized long millisUntilNext(long nowMillis) {
    long next = Long.MAX_VALUE;
    for (Failure failure : failures.values()) {
      next = Math.min(next, Math.max(0, failure.retryAtMillis() - nowMillis));
    }
    return next;
  }

  synchronized Map<ReplicaId, String> reasons() {
    Map<ReplicaId, String> reasons = new TreeMap<>();
    failures.forEach((id, f) -> reasons.put(id, f.reason() + " (failed " + f.count() + " times)"));
    return reasons;
  }
}
