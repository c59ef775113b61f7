package io.millrace.client.internal.queue;

import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Counts the records that the application has taken from all queue consumers of one client, and has
 * not settled. An {@link Isolation} waits until there are none. Thread-safe.
 */
public final class RunningJobs {

  /**
   * The jobs whose handler ignores its timeout. They are back in their queue, but do not run here
   * until that call has ended. Otherwise, one such job would take one worker after the other.
   */
  final Set<Delivery.Job> hung = ConcurrentHashMap.newKeySet();

  private final AtomicInteger count = new AtomicInteger();

  void add(int jobs) {
    count.addAndGet(jobs);
  }

  boolean isEmpty() {
    return count.get() == 0;
  }
}
