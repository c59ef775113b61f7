package io.millrace.broker.cluster;

import io.millrace.broker.common.Scheduler;
import java.util.Comparator;
import java.util.PriorityQueue;

/** A scheduler whose time the test advances. Due tasks run in order on the test's thread. */
public final class ManualScheduler implements Scheduler {

  private record Task(long at, long order, Runnable action) {}

  private final PriorityQueue<Task> tasks =
      new PriorityQueue<>(Comparator.comparingLong(Task::at).thenComparingLong(Task::order));
  private long now = 1_000;
  private long order;

  @Override
  public long nowMillis() {
    return now;
  }

  @Override
  public Scheduled schedule(long delayMillis, Runnable task) {
    Task scheduled = new Task(now + Math.max(0, delayMillis), order++, task);
    tasks.add(scheduled);
    return () -> tasks.remove(scheduled);
  }

  public void advance(long millis) {
    long end = now + millis;
    while (!tasks.isEmpty() && tasks.peek().at() <= end) {
      Task task = tasks.remove();
      now = Math.max(now, task.at());
      task.action().run();
    }
    now = end;
  }

  int size() {
    return tasks.size();
  }
}
