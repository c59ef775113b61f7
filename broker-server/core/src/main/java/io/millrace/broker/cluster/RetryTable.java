package io.millrace.broker.cluster;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.cluster.metadata.state.ReplicaId;
import io.millrace.broker.common.Backoff;
import java.util.Collection;
import java.util.Map;
import java.util.TreeMap;

/** Tracks failed reconciliation steps per replica, with exponential backoff. Thread-safe. */
final class RetryTable {

  static final long INITIAL_BACKOFF_MILLIS = 500;
  static final long MAX_BACKOFF_MILLIS = 30_000;

  private record Retry(int count, Backoff backoff, long retryAtMillis, String reason) {}

  @GuardedBy("this")
  private final Map<ReplicaId, Retry> retries = new TreeMap<>();

  synchronized void failed(ReplicaId id, String reason, long nowMillis) {
    Retry before = retries.get(id);
    int count = before == null ? 1 : before.count() + 1;
    Backoff backoff =
        before == null ? new Backoff(INITIAL_BACKOFF_MILLIS, MAX_BACKOFF_MILLIS) : before.backoff();
    retries.put(id, new Retry(count, backoff, nowMillis + backoff.nextMillis(), reason));
  }

  synchronized void succeeded(ReplicaId id) {
    retries.remove(id);
  }

  synchronized void retainAll(Collection<ReplicaId> ids) {
    retries.keySet().retainAll(ids);
  }

  synchronized boolean hasFailed(ReplicaId id) {
    return retries.containsKey(id);
  }

  synchronized boolean isDue(ReplicaId id, long nowMillis) {
    Retry retry = retries.get(id);
    return retry == null || retry.retryAtMillis() <= nowMillis;
  }

  /** Returns the time until the earliest retry, or {@code Long.MAX_VALUE}. */
  synchronized long millisUntilNext(long nowMillis) {
    long next = Long.MAX_VALUE;
    for (Retry retry : retries.values()) {
      next = Math.min(next, Math.max(0, retry.retryAtMillis() - nowMillis));
    }
    return next;
  }

  synchronized Map<ReplicaId, String> reasons() {
    Map<ReplicaId, String> reasons = new TreeMap<>();
    retries.forEach((id, r) -> reasons.put(id, r.reason() + " (failed " + r.count() + " times)"));
    return reasons;
  }
}
