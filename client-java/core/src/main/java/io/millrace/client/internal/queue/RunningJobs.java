package io.millrace.client.internal.queue;

import java.util.concurrent.atomic.AtomicInteger;

/**
 * Counts the records that the application has taken from all queue consumers of one client, and has
 * not settled. An {@link Isolation} waits until there are none. Thread-safe.
 */
public final class RunningJobs {

  private final AtomicInteger count = new AtomicInteger();

  void add(int jobs) {
    count.addAndGet(jobs);
  }

  boolean isEmpty() {
    return count.get() == 0;
  }
}
