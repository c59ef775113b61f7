package io.millrace.simulation.platform;

import io.millrace.broker.common.Platform;
import java.lang.management.ManagementFactory;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Deque;
import java.util.List;
import java.util.PriorityQueue;
import java.util.SplittableRandom;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.locks.LockSupport;
import java.util.random.RandomGenerator;

/**
 * The clock and the scheduler of a simulation. It runs one event at a time, in the order of their
 * times, and then jumps to the next. All chance comes from one seeded generator.
 *
 * <p>A task may wait, for example for a future. It then keeps its thread, with its stack and its
 * locks, and another thread carries on with the events. The threads take turns like coroutines:
 *
 * <pre>
 * thread 1    event 7, event 8 waits ...                         event 8 continues, event 12
 * thread 2                           event 9, 10, 11: resume 8   (idle)
 * </pre>
 */
public final class EventQueue {

  /** A thread that does not move for this long, in real time, waits for something unsimulated. */
  private static final int STUCK_SECONDS = 5;

  private static final boolean DEBUGGING =
      ManagementFactory.getRuntimeMXBean().getInputArguments().stream()
          .anyMatch(option -> option.contains("jdwp"));

  /** Simulated time that stands still for this long, in real time, shows an endless loop. */
  private static final int BUSY_SECONDS = 120;

  private record Event(long time, long order, SimulatedProcess owner, Runnable task)
      implements Comparable<Event> {
    @Override
    public int compareTo(Event other) {
      return time != other.time ? Long.compare(time, other.time) : Long.compare(order, other.order);
    }
  }

  private final PriorityQueue<Event> events = new PriorityQueue<>();
  private final Deque<Carrier> idle = new ArrayDeque<>();
  private final CompletableFuture<Void> finished = new CompletableFuture<>();
  private final RandomGenerator random;
  private volatile Carrier running;
  private long now;
  private long scheduled;
  private long hash;

  public EventQueue(long seed) {
    random = new SplittableRandom(seed);
  }

  /** Returns the nanoseconds since the start. */
  public long now() {
    return now;
  }

  public RandomGenerator random() {
    return random;
  }

  /** Returns a hash of the time of every event so far, and of the traced values. */
  public long hash() {
    return hash;
  }

  public void trace(long value) {
    hash = hash * 1_000_003 + value;
  }

  /** Schedules a task of a process. Without an owner, the task must not wait. */
  void after(long nanos, SimulatedProcess owner, Runnable task) {
    long time = now + Math.max(0, nanos);
    if (time >= now) { // Otherwise it has overflowed, and means "never".
      events.add(new Event(time, scheduled++, owner, task));
    }
  }

  /** Runs the events until one of them calls {@link #finish}. The caller must be a real thread. */
  public void run() throws InterruptedException, ExecutionException {
    switchTo(idleCarrier());
    long seen = -1;
    long seenTime = -1;
    int busySeconds = 0;
    while (true) {
      try {
        finished.get(STUCK_SECONDS, TimeUnit.SECONDS);
        return;
      } catch (TimeoutException e) {
        if (DEBUGGING) {
          continue; // The task may be at a breakpoint.
        }
        Carrier carrier = running;
        if (seen == scheduled && carrier.getState() != Thread.State.RUNNABLE) {
          throw stuck(carrier, "a task waits without telling its Platform");
        }
        busySeconds = seenTime == now ? busySeconds + STUCK_SECONDS : 0;
        if (busySeconds >= BUSY_SECONDS) {
          throw stuck(carrier, "a task has run for " + BUSY_SECONDS + " s without waiting");
        }
        seen = scheduled;
        seenTime = now;
      }
    }
  }

  private static ExecutionException stuck(Carrier carrier, String problem) {
    var stuck = new IllegalStateException(problem);
    stuck.setStackTrace(carrier.getStackTrace());
    return new ExecutionException(stuck);
  }

  /** Ends the simulation after the current task. No other task may still be waiting. */
  public void finish() {
    after(0, null, () -> finished.complete(null));
  }

  Carrier running() {
    return running;
  }

  /** Suspends the current task, until an event passes its carrier to {@link #resume}. */
  void suspend() {
    Carrier self = running;
    switchTo(idleCarrier());
    self.awaitTurn();
  }

  /** Continues a suspended task. It must be the last action of the calling event. */
  void resume(Carrier suspended) {
    running.successor = suspended;
  }

  private Carrier idleCarrier() {
    if (idle.isEmpty()) {
      Carrier carrier = new Carrier();
      carrier.start();
      return carrier;
    }
    return idle.pop();
  }

  private void switchTo(Carrier next) {
    running = next;
    LockSupport.unpark(next);
  }

  /** A real thread that runs events when it is its turn. */
  final class Carrier extends Platform.BoundThread {

    // Whose task it is running.
    SimulatedProcess process;
    SimulatedExecutor executor;

    /** The monitors that it has entered, in that order. It may have exited the last ones. */
    final List<Object> monitors = new ArrayList<>();

    private Carrier successor;

    private Carrier() {
      super("simulation");
      setDaemon(true);
      setContextClassLoader(EventQueue.class.getClassLoader());
      setUncaughtExceptionHandler((thread, failure) -> process.failed(failure));
    }

    @Override
    protected Platform platform() {
      return process;
    }

    @Override
    public void run() {
      try {
        awaitTurn();
        while (!finished.isDone()) {
          runEvent(events.remove());
          if (successor != null) {
            Carrier next = successor;
            successor = null;
            idle.push(this);
            switchTo(next);
            awaitTurn();
          }
        }
      } catch (RuntimeException | Error e) {
        finished.completeExceptionally(e);
      }
      if (!idle.isEmpty()) {
        switchTo(idle.pop()); // Lets it end too.
      }
    }

    private void runEvent(Event event) {
      now = event.time;
      trace(now);
      process = event.owner;
      executor = null;
      if (process == null) {
        event.task.run();
      } else {
        process.runTask(event.task);
      }
    }

    private void awaitTurn() {
      while (running != this) {
        // A task has restored a simulated interrupt, which would end the park.
        Thread.interrupted();
        LockSupport.park();
      }
    }
  }
}
