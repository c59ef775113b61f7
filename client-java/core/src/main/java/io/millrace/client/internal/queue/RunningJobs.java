package io.millrace.client.internal.queue;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * Counts the records that the application has taken from all queue consumers of one client, and has
 * not settled. An {@link Isolation} waits until there are none. Thread-safe.
 */
public final class RunningJobs {

  /**
   * The jobs that are back in their queue although their call still runs, and since when. The
   * handler has ignored its timeout, or has given the job back itself. They do not run here until
   * that call has ended. Otherwise, one job that hangs would take one worker after the other.
   */
  final Map<Delivery.Job, Long> hung = new ConcurrentHashMap<>();

  private final AtomicInteger count = new AtomicInteger();

  void add(int jobs) {
    count.addAndGet(jobs);
  }

  boolean isEmpty() {
    return count.get() == 0;
  }
}
