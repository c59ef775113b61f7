package io.millrace.broker.jraft;

import com.alipay.sofa.jraft.error.RaftError;
import com.google.errorprone.annotations.concurrent.GuardedBy;
import com.google.protobuf.Message;
import java.util.ArrayDeque;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Queue;
import java.util.Set;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Runs the requests of one Raft group in arrival order on a shared pool. Thread-safe. */
final class RaftGroupInbox {

  private static final Logger LOG = LoggerFactory.getLogger(RaftGroupInbox.class);

  /** Number of tasks after which the thread is yielded to other groups. */
  private static final int RUN_LENGTH = 16;

  private static final Message STOPPING =
      RaftMessages.error(RaftError.EINVAL, "the replica is stopping");

  final RaftMessageHandler handler;
  private final Executor pool;

  @GuardedBy("this")
  private final Queue<Runnable> queue = new ArrayDeque<>();

  @GuardedBy("this")
  private boolean running;

  /** The responders of the requests that the group is handling. */
  @GuardedBy("this")
  private final Set<Consumer<Message>> unanswered = new LinkedHashSet<>();

  @GuardedBy("this")
  private boolean closed;

  RaftGroupInbox(RaftMessageHandler handler, Executor pool) {
    this.handler = handler;
    this.pool = pool;
  }

  /** Queues a task, and returns whether the caller must submit {@link #run} to the pool. */
  synchronized boolean add(Runnable task) {
    queue.add(task);
    return !running;
  }

  /**
   * Runs queued tasks, unless another thread is doing so. The inbox is claimed here and not on
   * submission, so that a failed submission cannot leave it claimed forever.
   */
  void run() {
    synchronized (this) {
      if (running) {
        return;
      }
      running = true;
    }
    try {
      Runnable task;
      for (int i = 0; i < RUN_LENGTH && (task = poll()) != null; i++) {
        task.run();
      }
    } finally {
      if (release()) {
        pool.execute(this::run);
      }
    }
  }

  private synchronized @Nullable Runnable poll() {
    return queue.poll();
  }

  /** Releases the claim and returns whether tasks remain. */
  private synchronized boolean release() {
    running = false;
    return !queue.isEmpty();
  }

  /** Passes a request to the group and ensures a single response. Call this from a queued task. */
  void dispatch(int sender, Message request, Consumer<Message> responder) {
    if (!begin(responder)) {
      responder.accept(STOPPING);
      return;
    }
    // A node that is shutting down can respond and then throw.
    Consumer<Message> once =
        response -> {
          if (end(responder)) {
            responder.accept(response);
          }
        };
    try {
      handler.handle(sender, request, once);
    } catch (IllegalStateException e) {
      LOG.debug("Raft request for a replica that is shutting down", e);
      once.accept(STOPPING);
    } catch (RuntimeException e) {
      LOG.error("Failed to handle a Raft request from broker {}", sender, e);
      once.accept(RaftMessages.error(RaftError.EINTERNAL, "the request failed: " + e));
    }
  }

  private synchronized boolean begin(Consumer<Message> responder) {
    return !closed && unanswered.add(responder);
  }

  private synchronized boolean end(Consumer<Message> responder) {
    return unanswered.remove(responder);
  }

  /**
   * Rejects all current and later requests. A request with entries has no timeout, so one that a
   * failed replica never answered would stay in its leader's send budget forever.
   */
  void close() {
    List<Consumer<Message>> responders;
    synchronized (this) {
      closed = true;
      responders = List.copyOf(unanswered);
      unanswered.clear();
    }
    responders.forEach(responder -> responder.accept(STOPPING));
  }
}
