package io.millrace.broker.partition;

import io.millrace.broker.common.Scheduler;
import java.util.ArrayList;
import java.util.List;

/** A scheduler whose time the test advances. */
public final class ManualTimer implements Scheduler {

  private record Entry(Runnable task, long atMillis) {}

  private final List<Entry> entries = new ArrayList<>();
  private long nowMillis;

  /** Runs once, inside the next call to {@link #schedule}. */
  Runnable duringSchedule = () -> {};

  @Override
  public long nowMillis() {
    return nowMillis;
  }

  @Override
  public Scheduled schedule(long delayMillis, Runnable task) {
    Entry entry = new Entry(task, nowMillis + delayMillis);
    entries.add(entry);
    Runnable hook = duringSchedule;
    duringSchedule = () -> {};
    hook.run();
    return () -> entries.remove(entry);
  }

  public void advance(long millis) {
    nowMillis += millis;
    List<Entry> due = entries.stream().filter(entry -> entry.atMillis <= nowMillis).toList();
    entries.removeAll(due);
    due.forEach(entry -> entry.task.run());
  }

  int waiting() {
    return entries.size();
  }
}
