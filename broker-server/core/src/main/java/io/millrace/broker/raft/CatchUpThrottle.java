package io.millrace.broker.raft;

import com.alipay.sofa.jraft.rpc.RpcRequests.AppendEntriesRequest;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.io.RateThrottler;
import java.util.ArrayDeque;
import java.util.Queue;
import java.util.concurrent.Executor;
import java.util.concurrent.TimeUnit;
import java.util.function.BooleanSupplier;

/**
 * Keeps a follower that is catching up from delaying the acks of other partitions. A leader has one
 * instance per follower of each Raft group.
 *
 * <p>JRaft reads and sends the next entries while it handles an AppendEntries response. If the
 * follower lags, this class moves that work to a separate pool, and limits its rate by delaying the
 * response. Raft tolerates any delay of a message. Two rules protect availability:
 *
 * <ul>
 *   <li>A follower is not delayed while the quorum or a leadership transfer waits for it.
 *   <li>Only entries that reduce the lag count towards the limit. The follower therefore catches up
 *       even if producers write faster than the limit.
 * </ul>
 *
 * <p>Thread-safe and non-blocking. The {@link ReplicationWindow} bounds the queue.
 */
final class CatchUpThrottle {

  /** How often a delayed response checks whether its follower is now awaited. */
  static final long RECHECK_MILLIS = 20;

  private record Response(Runnable handler, long chargedBytes, BooleanSupplier awaited) {}

  private final RateThrottler rate;
  private final Scheduler scheduler;
  private final Executor pool;

  /** The head stays in the queue until its handler has returned. Guarded by this. */
  private final Queue<Response> responses = new ArrayDeque<>();

  /** The smallest lag since the last probe, in entries. Guarded by this. */
  private long minLag;

  CatchUpThrottle(RateThrottler rate, Scheduler scheduler, Executor pool) {
    this.rate = rate;
    this.scheduler = scheduler;
    this.pool = pool;
  }

  /**
   * Returns the executor for the response to a request that is about to be sent. Responses are
   * handled in arrival order, and on the calling thread if the follower is up to date.
   */
  Executor responseExecutor(AppendEntriesRequest request, BooleanSupplier awaited) {
    long lastIndex = request.getPrevLogIndex() + request.getEntriesCount();
    long lag = Math.max(0, request.getCommittedIndex() - lastIndex);
    long chargedBytes = chargedBytes(request, lag);
    return handler -> {
      if (lag == 0 && isIdle()) {
        handler.run();
      } else {
        enqueue(new Response(handler, chargedBytes, awaited));
      }
    };
  }

  private synchronized long chargedBytes(AppendEntriesRequest request, long lag) {
    int entries = request.getEntriesCount();
    if (entries == 0) {
      minLag = lag; // JRaft probes for the follower's position after every interruption.
      return 0;
    }
    long gained = Math.max(0, minLag - lag);
    minLag -= gained;
    return request.getData().size() * Math.min(gained, entries) / entries;
  }

  private synchronized boolean isIdle() {
    return responses.isEmpty();
  }

  private synchronized void enqueue(Response response) {
    responses.add(response);
    if (responses.size() == 1) {
      start(response);
    }
  }

  private void start(Response response) {
    boolean exempt = response.chargedBytes == 0 || response.awaited.getAsBoolean();
    long delayNanos = exempt ? 0 : rate.reserve(response.chargedBytes);
    handleAt(scheduler.nowMillis() + TimeUnit.NANOSECONDS.toMillis(delayNanos), response);
  }

  private void handleAt(long dueMillis, Response response) {
    long delayMillis = dueMillis - scheduler.nowMillis();
    if (delayMillis <= 0 || response.awaited.getAsBoolean()) {
      pool.execute(() -> handle(response));
    } else {
      scheduler.schedule(
          Math.min(delayMillis, RECHECK_MILLIS), () -> handleAt(dueMillis, response));
    }
  }

  private void handle(Response response) {
    try {
      response.handler.run();
    } finally {
      startNext();
    }
  }

  private synchronized void startNext() {
    responses.remove();
    if (!responses.isEmpty()) {
      start(responses.element());
    }
  }
}
