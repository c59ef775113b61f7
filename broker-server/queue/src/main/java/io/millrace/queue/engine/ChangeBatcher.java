package io.millrace.queue.engine;

import io.millrace.broker.common.RejectedException;
import io.millrace.broker.common.Status;
import io.millrace.common.ErrorCode;
import io.millrace.queue.message.Change;
import io.millrace.queue.message.QueueEntry;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Future;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Replicates a dispatcher's changes in order. One log entry is in flight at a time, and the changes
 * of all consumers share the next one. Confined to the dispatcher's thread.
 */
final class ChangeBatcher {

  private static final int MAX_ENTRY_BYTES = 256 << 10;
  private static final int MAX_PENDING_BYTES = 8 << 20;
  private static final int MAX_WAITERS = 10_000;
  private static final long THROTTLED_RETRY_MILLIS = 5;
  private static final long LINGER_MILLIS = 2;

  /** Appends an entry to the partition's log, or fails if the dispatcher's term has ended. */
  interface Log {
    void append(QueueEntry entry, Consumer<Status> done);
  }

  private record Waiter(long changeCount, CompletableFuture<Void> committed) {}

  private final Log log;
  private final long queueId;
  private final QueueThread thread;
  private final Consumer<Status> onResult;
  private final Deque<Change> pending = new ArrayDeque<>();
  private final Deque<Waiter> waiters = new ArrayDeque<>();

  /** The timer that ends the linger, or null if changes are proposed at once. */
  private @Nullable Future<?> lingering;

  private long added;
  private long committed;
  private long pendingBytes;
  private boolean inFlight;

  /** Whether the last ack had a lease right behind it, which a linger would have caught. */
  private boolean leaseFollows = true;

  private boolean closed;

  /**
   * Creates a batcher.
   *
   * @param onResult receives OK after each commit, or the error that ends replication
   */
  ChangeBatcher(Log log, long queueId, QueueThread thread, Consumer<Status> onResult) {
    this.log = log;
    this.queueId = queueId;
    this.thread = thread;
    this.onResult = onResult;
  }

  /** Creates the queue's state if needed. Once this commits, no earlier change is in doubt. */
  void open(long startOffset, Change selection) {
    added++;
    append(QueueEntry.newBuilder().setOpenAt(startOffset).addChanges(selection));
  }

  void add(Change change) {
    pending.add(change);
    pendingBytes += change.getSerializedSize();
    added++;
  }

  /** Returns the number of changes so far, committed or not. */
  long changeCount() {
    return added;
  }

  /** Returns whether replication is so far behind that no more changes should be made. */
  boolean isCongested() {
    return pendingBytes >= MAX_PENDING_BYTES || waiters.size() >= MAX_WAITERS;
  }

  /** Returns a future that completes when all changes so far are committed. */
  CompletableFuture<Void> whenCommitted() {
    if (committed == added) {
      return CompletableFuture.completedFuture(null);
    }
    waiters.add(new Waiter(added, new CompletableFuture<>()));
    return waiters.getLast().committed();
  }

  /**
   * Makes the next change wait briefly for others. Has no effect if changes are pending, because an
   * ack must not delay an earlier lease. A worker that acks a record asks for the next one at once,
   * but in a separate request:
   *
   * <pre>
   * without a linger                          with it
   * ack 7     entry: 7 is finished            ack 7     waits
   * receive   waits for that entry            receive   entry: 7 is finished, 8 is leased
   *           entry: 8 is leased
   * </pre>
   *
   * <p>A worker that waits for its ack first would pay the linger for each job. So after a linger
   * in vain, there is none until a lease has had to wait for an entry.
   */
  void linger() {
    if (leaseFollows && lingering == null && pending.isEmpty()) {
      lingering =
          thread.schedule(
              LINGER_MILLIS,
              () -> {
                lingering = null;
                leaseFollows = false;
                flush();
              });
    }
  }

  /** Lets the next {@link #flush} propose the changes. */
  void stopLingering() {
    leaseFollows |= inFlight;
    if (lingering != null) {
      lingering.cancel(false);
      lingering = null;
    }
  }

  /** Proposes the pending changes, unless an entry is in flight or they linger. */
  void flush() {
    if (inFlight || lingering != null || pending.isEmpty()) {
      return;
    }
    QueueEntry.Builder entry = QueueEntry.newBuilder();
    long before = pendingBytes;
    while (!pending.isEmpty() && before - pendingBytes < MAX_ENTRY_BYTES) {
      pendingBytes -= pending.peek().getSerializedSize();
      entry.addChanges(pending.remove());
    }
    append(entry);
  }

  private void append(QueueEntry.Builder entry) {
    if (!closed) {
      inFlight = true;
      log.append(
          entry.setQueueId(queueId).build(),
          status -> thread.execute(() -> complete(entry, status)));
    }
  }

  private void complete(QueueEntry.Builder entry, Status status) {
    if (status.code() == ErrorCode.THROTTLED) {
      thread.schedule(THROTTLED_RETRY_MILLIS, () -> append(entry));
      return;
    }
    if (status.isOk()) {
      inFlight = false;
      committed += entry.getChangesCount();
      while (!waiters.isEmpty() && waiters.peek().changeCount() <= committed) {
        waiters.remove().committed().complete(null);
      }
    }
    onResult.accept(status);
  }

  /** Stops proposing, and fails the waiting requests with an unknown outcome. */
  void close(String reason) {
    closed = true;
    while (!waiters.isEmpty()) {
      waiters
          .remove()
          .committed()
          .completeExceptionally(new RejectedException(ErrorCode.OUTCOME_UNKNOWN, reason));
    }
  }
}
