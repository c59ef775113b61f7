package io.millrace.broker.replica;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Scheduler;
import io.millrace.broker.raft.RaftGroup;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.function.LongConsumer;
import org.jspecify.annotations.Nullable;

/**
 * Lets concurrent reads share the heartbeat rounds of {@link RaftGroup#confirmLeadership}.
 *
 * <p>A read may not join a round that has already started, because the responses may be older than
 * the read:
 *
 * <pre>{@code
 * old leader                  follower                    client
 * sends heartbeat, term 4 ->  responds, term 4 (delayed)
 *                             leads in term 5        <-   writes offset 9, gets the ack
 * is asked for latest    <---------------------------     asks the old leader
 * gets the response, which says nothing about the present
 * }</pre>
 *
 * <p>It waits for the next round instead, together with all other reads that arrive meanwhile. So a
 * group has at most one round in flight and one waiting, however many reads there are.
 *
 * <p>Threading: thread-safe and non-blocking.
 */
final class QuorumRounds {

  /** Sends one round of heartbeats. May block. */
  interface Sender {
    /** Passes the confirmed term to {@code done}, or 0 if no majority confirms it. */
    void send(LongConsumer done);
  }

  /** A round fails after this time. A read that waits for the next round can take twice as long. */
  static final long TIMEOUT_MILLIS = 1000;

  private final Sender sender;
  private final Executor executor;
  private final Scheduler scheduler;

  @GuardedBy("this")
  private boolean running;

  @GuardedBy("this")
  private @Nullable CompletableFuture<Long> next;

  QuorumRounds(Sender sender, Executor executor, Scheduler scheduler) {
    this.sender = sender;
    this.executor = executor;
    this.scheduler = scheduler;
  }

  /** Returns the result of a round that starts after this call. */
  CompletableFuture<Long> join() {
    CompletableFuture<Long> round;
    synchronized (this) {
      if (next == null) {
        next = new CompletableFuture<>();
      }
      round = next;
      if (running) {
        return round;
      }
      running = true;
    }
    startNext();
    return round;
  }

  private void startNext() {
    CompletableFuture<Long> round;
    synchronized (this) {
      round = next;
      next = null;
      running = round != null;
    }
    if (round != null) {
      Scheduler.Scheduled timeout = scheduler.schedule(TIMEOUT_MILLIS, () -> finish(round, 0));
      round.thenRun(timeout::cancel);
      executor.execute(() -> sender.send(term -> finish(round, term)));
    }
  }

  private void finish(CompletableFuture<Long> round, long term) {
    if (round.complete(term)) {
      startNext();
    }
  }
}
