package io.millrace.simulation.platform;

import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Set;

/** The monitors that the suspended tasks of a process hold; see {@code MonitorRewriter}. */
public final class Monitors {

  private final Set<Object> held = Collections.newSetFromMap(new IdentityHashMap<>());

  /** Suspends the calling task until it can enter a monitor without blocking. */
  public static void awaitMonitor(Object monitor) {
    if (Thread.currentThread() instanceof EventQueue.Carrier carrier
        && carrier.process != null
        && !Thread.holdsLock(monitor)) {
      Set<Object> held = carrier.process.monitors.held;
      if (!held.isEmpty() && held.contains(monitor)) {
        carrier.process.waitUntil(() -> !held.contains(monitor));
      }
      forgetExited(carrier.monitors);
      carrier.monitors.add(monitor);
    }
  }

  /** Runs an action that suspends the calling task, which keeps its monitors meanwhile. */
  void holdDuring(EventQueue.Carrier carrier, Runnable suspension) {
    forgetExited(carrier.monitors);
    held.addAll(carrier.monitors);
    suspension.run();
    carrier.monitors.forEach(held::remove);
  }

  /** A thread exits monitors in the reverse order of their entry. */
  private static void forgetExited(List<Object> entered) {
    while (!entered.isEmpty() && !Thread.holdsLock(entered.get(entered.size() - 1))) {
      entered.remove(entered.size() - 1);
    }
  }
}
