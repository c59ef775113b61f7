package io.millrace.broker.api;

import io.millrace.broker.common.ByteBudget;
import io.millrace.broker.common.Failure;
import io.millrace.broker.partition.Partition;
import io.millrace.broker.partition.append.AppendOptions;
import io.millrace.broker.partition.append.AppendResult;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.batch.BatchHeader;
import java.nio.ByteBuffer;
import java.util.ArrayDeque;
import java.util.Map;
import java.util.Queue;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.function.Consumer;

/**
 * Moves the appends of compressed batches off the event loop, because validating one can take tens
 * of milliseconds.
 *
 * <p>A producer's batches must reach their partition in order, so each connection runs one append
 * at a time. An uncompressed batch runs inline unless its connection has a backlog. Connections
 * take turns on the pool, so one client cannot monopolize it. Thread-safe.
 */
public final class DecompressionQueue {

  /** Charged per batch, so that the budget also bounds the number of tiny batches. */
  private static final int OVERHEAD_BYTES = 512;

  private record Task(int bytes, Runnable append) {}

  private final Executor pool;
  private final ByteBudget budget;

  /** The first task of each backlog is running or scheduled. Modified under this object's lock. */
  private final Map<Connection, Queue<Task>> backlogs = new ConcurrentHashMap<>();

  /** The budget limits queued batches; the pool's size limits decompression buffers. */
  public DecompressionQueue(Executor pool, ByteBudget budget) {
    this.pool = pool;
    this.budget = budget;
  }

  /** Passes a batch to {@link Partition#append}. */
  public void append(
      Connection connection,
      Partition partition,
      ByteBuffer batch,
      AppendOptions options,
      Consumer<AppendResult> done) {
    if (!submit(connection, batch, () -> partition.append(batch, options, done))) {
      String message = "too many compressed batches are waiting for validation; retry later";
      done.accept(AppendResult.failed(new Failure(ErrorCode.THROTTLED, message)));
    }
  }

  /** Runs or queues an append. Returns false if the queue is full. Called on the event loop. */
  boolean submit(Connection connection, ByteBuffer batch, Runnable append) {
    boolean compressed =
        batch.remaining() >= BatchHeader.SIZE
            && (BatchHeader.attributes(batch, 0) & BatchHeader.CODEC_MASK) != 0;
    if (!compressed && !backlogs.containsKey(connection)) {
      append.run();
      return true;
    }
    return enqueue(connection, new Task(batch.remaining() + OVERHEAD_BYTES, append));
  }

  private synchronized boolean enqueue(Connection connection, Task task) {
    if (!budget.tryAcquire(task.bytes)) {
      return false;
    }
    Queue<Task> backlog = backlogs.computeIfAbsent(connection, key -> new ArrayDeque<>());
    backlog.add(task);
    if (backlog.size() == 1) {
      pool.execute(() -> run(connection, backlog, task));
    }
    return true;
  }

  private void run(Connection connection, Queue<Task> backlog, Task task) {
    try {
      task.append.run();
    } finally {
      scheduleNext(connection, backlog);
    }
  }

  private synchronized void scheduleNext(Connection connection, Queue<Task> backlog) {
    budget.release(backlog.remove().bytes);
    Task next = backlog.peek();
    if (next == null) {
      backlogs.remove(connection);
      return;
    }
    try {
      pool.execute(() -> run(connection, backlog, next));
    } catch (RejectedExecutionException e) {
      backlogs.remove(connection); // The broker is shutting down and has closed the connection.
    }
  }
}
