package io.millrace.pools;

import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import org.slf4j.LoggerFactory;

/**
 * The thread pools shared by all Raft groups in this JVM. The thread count depends on the amount of
 * concurrent work, not on the number of groups.
 *
 * <p>Each kind of work has its own pool, so that pools cannot deadlock. Log tasks block only on the
 * disk. State machine tasks block on a node's lock and, during a checkpoint, on the disk.
 * Proposals, callbacks and timers block on a node's lock. The holder of that lock may wait for the
 * hard state journal, which has a dedicated thread.
 *
 * <p>The pools on the path from a proposal to its ack have no threads of their own. Each limits how
 * many of its tasks run at once, and passes them to one shared {@link RunQueue}. A thread that ends
 * one step can then go on with the next, which saves a thread switch.
 */
public final class RaftPools {

  private static final RunQueue RUN_QUEUE =
      new RunQueue(
          new WorkerPool("raft-worker", Integer.MAX_VALUE),
          Math.max(1, Runtime.getRuntime().availableProcessors() / 2),
          TimeUnit.MILLISECONDS.toNanos(4));

  /** Large, because the file system combines concurrent fsyncs into one journal commit. */
  private static final Executor LOG = newPool(64);

  private static final Executor STATE = newPool(64);
  private static final Executor PROPOSALS = newPool(32);
  private static final Executor CONFIRMATIONS = newPool(32);
  private static final Executor CALLBACKS = newDedicatedPool("raft-callback", 64);
  private static final Executor HEARTBEATS = newDedicatedPool("raft-heartbeat", 16);
  private static final Executor TIMERS = newDedicatedPool("raft-timer", 16);
  private static final Executor CATCH_UP = newDedicatedPool("raft-catch-up", 8);
  private static final Executor BACKGROUND_WRITES = newDedicatedPool("disk-lane", 64);

  /** One single-threaded pool per follower broker id. */
  private static final Map<Integer, Executor> ENTRIES = new ConcurrentHashMap<>();

  private RaftPools() {}

  /** Returns a pool for steps of the replication path that runs up to {@code limit} at a time. */
  public static Executor newPool(int limit) {
    return limitedPool(limit);
  }

  /** Returns a pool with threads of its own, for tasks that must not queue behind replication. */
  public static Executor newDedicatedPool(String name, int maxThreads) {
    return workerPool(name, maxThreads);
  }

  // The simulation redirects the calls of these two methods.

  private static Executor limitedPool(int limit) {
    return new LimitedExecutor(RUN_QUEUE, limit);
  }

  private static Executor workerPool(String name, int maxThreads) {
    return new WorkerPool(name, maxThreads);
  }

  /** Announces that the current task will wait for the disk, so that other tasks need not. */
  public static void beforeBlocking() {
    RUN_QUEUE.beforeBlocking();
  }

  /**
   * Runs an action, holds back the steps of replication that it submits, and starts them when it
   * returns. The action must not wait for them. The batches of one request then share a network
   * frame and an fsync, which the first of them would otherwise take alone.
   */
  public static void submitTogether(Runnable action) {
    RUN_QUEUE.submitTogether(action);
  }

  /** Runs a task, and passes what it throws to {@link #taskFailed}. */
  public static void runReportingFailure(Runnable task) {
    try {
      task.run();
    } catch (Throwable t) {
      taskFailed(t);
    }
  }

  /** The pool and the maximum size for one of JRaft's ring buffers. */
  public record Ring(Executor pool, int maxSlots) {}

  /** JRaft's ReadIndex is unused: the broker sends its own rounds of heartbeats instead. */
  private static final int READ_INDEX_SLOTS = 16;

  /** Identifies a ring by the name that JRaft would give its thread. */
  public static Ring ring(String threadNamePrefix) {
    return switch (threadNamePrefix) {
      case "JRaft-LogManager-Disruptor-" -> new Ring(LOG, Integer.MAX_VALUE);
      case "JRaft-FSMCaller-Disruptor-" -> new Ring(STATE, Integer.MAX_VALUE);
      case "JRaft-ReadOnlyService-Disruptor-" -> new Ring(PROPOSALS, READ_INDEX_SLOTS);
      default -> new Ring(PROPOSALS, Integer.MAX_VALUE);
    };
  }

  /** Handles responses to vote requests and other control RPCs. Tasks may block. */
  public static Executor callbacks() {
    return CALLBACKS;
  }

  /** Sends the heartbeats that a caller waits for. Those of one request then share a frame. */
  public static Executor confirmations() {
    return CONFIRMATIONS;
  }

  /** Handles heartbeat responses, so that other work cannot delay a lease renewal. */
  public static Executor heartbeats() {
    return HEARTBEATS;
  }

  /**
   * Handles one broker's AppendEntries responses in order. JRaft also sends new entries in these
   * tasks. Entries that may need a disk read are left to {@link #catchUp}.
   */
  public static Executor entriesTo(int brokerId) {
    return ENTRIES.computeIfAbsent(brokerId, id -> newPool(1));
  }

  /** Reads and sends the entries that had to wait for their turn, usually from the disk. */
  public static Executor catchUp() {
    return CATCH_UP;
  }

  /** Writes checkpoints and fsyncs segment files, at the pace that each broker sets. */
  public static Executor backgroundWrites() {
    return BACKGROUND_WRITES;
  }

  /** Runs the election and heartbeat timers that are due. */
  public static Executor timers() {
    return TIMERS;
  }

  /**
   * Logs a task's exception. An {@code Error} goes to the uncaught exception handler instead, which
   * halts a broker process.
   */
  public static void taskFailed(Throwable failure) {
    Thread thread = Thread.currentThread();
    if (failure instanceof Error) {
      thread.getUncaughtExceptionHandler().uncaughtException(thread, failure);
    } else {
      LoggerFactory.getLogger(RaftPools.class).error("Raft task failed", failure);
    }
  }
}
