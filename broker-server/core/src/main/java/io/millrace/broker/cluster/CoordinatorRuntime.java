package io.millrace.broker.cluster;

import static java.util.concurrent.CompletableFuture.failedFuture;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.cluster.metadata.MetadataRaftGroup;
import io.millrace.broker.cluster.metadata.state.MetadataState;
import io.millrace.broker.common.Failure;
import io.millrace.broker.common.FatalErrorHandler;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.common.Status;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.BooleanSupplier;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Runs the coordinators while this broker is the metadata leader. It owns their thread, their term,
 * the quorum check and their timers, so that each {@link Coordinator} is only a state machine.
 *
 * <p>Before every task, the coordinators learn of a new term or new metadata. After it, their next
 * ticks are scheduled. The thread does not wake while they are idle.
 *
 * <p>Thread-safe and non-blocking.
 */
public final class CoordinatorRuntime
    implements MetadataRaftGroup.Listener, Executor, AutoCloseable {
  /** The due time of a coordinator that has no timeout pending. */
  public static final long NEVER = Long.MAX_VALUE;

  /** The minimum delay before a tick, so that nearby timeouts share one wake-up. */
  private static final long MIN_TICK_DELAY_MILLIS = 50;

  private static final Logger LOG = LoggerFactory.getLogger(CoordinatorRuntime.class);

  /** All methods run on the runtime's thread, and all but {@link #start} only during a term. */
  public interface Coordinator {
    /** Begins a Raft term. All metadata entries of earlier terms have been applied. */
    void start(long term);

    /** Ends the term: fails the waiting requests, and discards what is not in the metadata log. */
    void stop();

    default void metadataChanged() {}

    /** Returns the latest time for the next tick, or {@link #NEVER}. A tick is never postponed. */
    long dueMillis(long nowMillis);

    /** Handles the timeouts that are due. */
    void tick();
  }

  private record Tick(long atMillis, Scheduler.Scheduled scheduled) {}

  private final int self;
  private final MetadataRaftGroup metadata;
  private final BooleanSupplier clockSynchronized;
  private final Scheduler thread;
  private final Runnable stopThread;
  private final AtomicBoolean refreshQueued = new AtomicBoolean();
  private volatile long term;

  @GuardedBy("this")
  private boolean closed;

  // Confined to the thread.
  private final List<Coordinator> coordinators = new ArrayList<>();
  private final Map<Coordinator, Tick> ticks = new LinkedHashMap<>();
  private @Nullable MetadataState seen;

  /**
   * Creates a runtime on a dedicated thread.
   *
   * @param clockSynchronized whether this broker may put the cluster time into metadata entries
   * @param stopThread stops the thread after the last task
   */
  public CoordinatorRuntime(
      int self,
      MetadataRaftGroup metadata,
      BooleanSupplier clockSynchronized,
      Scheduler thread,
      Runnable stopThread) {
    this.self = self;
    this.metadata = metadata;
    this.clockSynchronized = clockSynchronized;
    this.thread = thread;
    this.stopThread = stopThread;
    metadata.addListener(this);
  }

  /** Adds a coordinator for the life of the broker. */
  public void add(Coordinator coordinator) {
    execute(
        () -> {
          coordinators.add(coordinator);
          if (term != 0) {
            coordinator.start(term);
          }
        });
  }

  /** Returns the term in which the coordinators have started, or 0 if they are stopped. */
  public long term() {
    return term;
  }

  /** Returns the monotonic time on which ticks are scheduled. */
  public long nowMillis() {
    return thread.nowMillis();
  }

  /** Like {@link #submit(Supplier, Function)}. A rejection is a {@link MillraceException}. */
  public <T> CompletableFuture<T> submit(Supplier<CompletableFuture<T>> request) {
    return submit(request, error -> failedFuture(error.toException()));
  }

  /**
   * Runs a request on the thread, if this broker is the coordinator.
   *
   * @param rejected runs instead, with NOT_LEADER on another broker, with NOT_READY while a
   *     majority appears to be down, or with SHUTTING_DOWN
   */
  public <T> CompletableFuture<T> submit(
      Supplier<CompletableFuture<T>> request, Function<Failure, CompletableFuture<T>> rejected) {
    CompletableFuture<Status> checked = new CompletableFuture<>();
    var response =
        checked.thenCompose(
            status -> status instanceof Failure error ? rejected.apply(error) : request.get());
    if (!offer(() -> checked.complete(checkServing()))) {
      checked.complete(new Failure(ErrorCode.SHUTTING_DOWN, "The broker is shutting down"));
    }
    return response;
  }

  private Status checkServing() {
    if (term == 0) {
      int leader = metadata.leader();
      int hint = leader == self || metadata.state().broker(leader) == null ? 0 : leader;
      return new Failure(
          ErrorCode.NOT_LEADER, "Broker " + self + " is not the coordinator", hint, 0);
    }
    if (!metadata.isFresh() || !clockSynchronized.getAsBoolean()) {
      return new Failure(
          ErrorCode.NOT_READY,
          "Broker " + self + " cannot confirm with a majority that it is still the coordinator");
    }
    return Status.OK;
  }

  /** Runs a task on the thread, in whatever term. After {@link #close}, the task is dropped. */
  @Override
  public void execute(Runnable task) {
    offer(task);
  }

  /** Like {@link #execute}, after a delay. */
  public void schedule(long delayMillis, Runnable task) {
    thread.schedule(delayMillis, () -> execute(task));
  }

  private synchronized boolean offer(Runnable task) {
    if (!closed) {
      thread.schedule(0, () -> step(task));
    }
    return !closed;
  }

  @Override
  public void metadataChanged() {
    if (refreshQueued.compareAndSet(false, true)) {
      execute(
          () -> {
            refreshQueued.set(false);
            refresh();
          });
    }
  }

  private void step(Runnable task) {
    refresh();
    isolated(task);
    if (term != 0) {
      coordinators.forEach(this::scheduleTick);
    }
  }

  /** A bug in one coordinator must not keep the others, or a waiting request, from running. */
  private static void isolated(Runnable task) {
    try {
      task.run();
    } catch (RuntimeException e) {
      FatalErrorHandler.taskFailed(e);
    }
  }

  private void refresh() {
    long current = metadata.readyTerm();
    MetadataState previous = seen;
    seen = metadata.state();
    if (current != term) {
      enter(current);
    } else if (term != 0 && seen != previous) {
      coordinators.forEach(coordinator -> isolated(coordinator::metadataChanged));
    }
  }

  private void enter(long next) {
    if (term != 0) {
      term = 0;
      coordinators.forEach(this::cancelTick);
      coordinators.forEach(coordinator -> isolated(coordinator::stop));
    }
    term = next;
    if (next != 0) {
      LOG.info("Broker {} is the coordinator in term {}", self, next);
      coordinators.forEach(coordinator -> isolated(() -> coordinator.start(next)));
    }
  }

  private void scheduleTick(Coordinator coordinator) {
    long now = nowMillis();
    long at = Math.max(coordinator.dueMillis(now), now + MIN_TICK_DELAY_MILLIS);
    Tick scheduled = ticks.get(coordinator);
    if (at == NEVER) {
      cancelTick(coordinator);
    } else if (scheduled == null || at < scheduled.atMillis()) {
      cancelTick(coordinator);
      ticks.put(coordinator, new Tick(at, thread.schedule(at - now, () -> tick(coordinator))));
    }
  }

  private void tick(Coordinator coordinator) {
    ticks.remove(coordinator);
    step(
        () -> {
          if (term != 0) {
            coordinator.tick();
          }
        });
  }

  private void cancelTick(Coordinator coordinator) {
    Tick tick = ticks.remove(coordinator);
    if (tick != null) {
      tick.scheduled().cancel();
    }
  }

  /** Stops the coordinators and the thread. Queued tasks run first. */
  @Override
  public synchronized void close() {
    metadata.removeListener(this);
    if (!closed) {
      closed = true;
      thread.schedule(
          0,
          () -> {
            try {
              enter(0);
            } finally {
              stopThread.run();
            }
          });
    }
  }
}
