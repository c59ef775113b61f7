package io.millrace.broker.raft;

import io.millrace.broker.common.Scheduler;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.Executor;

/**
 * Limits the bytes of entries that all Raft groups of this broker have in flight to one peer. An
 * entry counts until the peer responds, so the budget bounds this broker's buffers, the sockets and
 * the queue in front of the peer's disk together. A group that finds no room reads nothing. It
 * waits for a turn, in which it may send one request.
 *
 * <p>The budget has two shares, so that neither kind of traffic can starve the other:
 *
 * <ul>
 *   <li>The <b>commit share</b> is for followers that have every committed entry. The next commit
 *       may wait for them. It is half of the budget.
 *   <li>The <b>catch-up share</b> is for followers that lag. It is as large as the catch-up traffic
 *       that the peer acknowledged in the last half second, up to the other half of the budget.
 * </ul>
 *
 * <p>Both use one connection, on which nothing can overtake. The second rule keeps the queue in
 * front of a new entry short on any link, and still fills a fast link:
 *
 * <pre>
 * link          catch-up share    a new entry waits    with a fixed 16 MiB it would wait
 * 20 Mbit/s     1.2 MiB           0.5 s                6.7 s
 * 100 Mbit/s    6 MiB             0.5 s                1.3 s
 * 1 Gbit/s      16 MiB            0.13 s               0.13 s
 * </pre>
 *
 * <p>The size of a request is known only after it has been read. The requests that are being read
 * when a share fills up therefore exceed it.
 *
 * <p>Thread-safe and non-blocking. Senders are never called under this object's lock.
 */
final class SendBudget {

  /** A request takes no further entry once it has this size. */
  static final int REQUEST_BYTES = 256 << 10;

  /** Lets one request travel while the peer stores another. */
  static final int MIN_CATCH_UP_BYTES = 2 * REQUEST_BYTES;

  static final long CATCH_UP_PERIOD_MILLIS = 500;

  /** How often the waiting senders are asked for their priority again. */
  static final long RECHECK_MILLIS = 100;

  /** What a sender waits for. */
  enum Priority {
    /** Room in the commit share. */
    COMMIT,
    /** Room in the catch-up share, ahead of the others, because its group cannot commit. */
    URGENT_CATCH_UP,
    /** Room in the catch-up share. */
    CATCH_UP,
    /** Something other than room, such as the rate limit. It gets no turn. */
    PAUSED
  }

  /** The leader's side of one follower. */
  interface Sender {
    /** Must not block. */
    Priority priority();

    /** Reads, sends and charges at most one request. May block on the disk. */
    void takeTurn(Priority granted);

    /** Returns whether it will never send again. */
    boolean isStopped();
  }

  private final long limitBytes;
  private final Scheduler scheduler;
  private final Executor readers;

  // Guarded by this.
  private final Share commits = new Share(List.of(Priority.COMMIT));
  private final Share catchUp = new CatchUpShare();
  private final Map<Priority, Set<Sender>> waiting = new EnumMap<>(Priority.class);
  private boolean recheckScheduled;

  /** The {@code readers} run the turns, one at a time for each share. */
  SendBudget(long limitBytes, Scheduler scheduler, Executor readers) {
    this.limitBytes = limitBytes;
    this.scheduler = scheduler;
    this.readers = readers;
  }

  /** Returns how much one group may hold, so that a stuck one leaves room for other commits. */
  long groupLimitBytes() {
    return limitBytes / 4;
  }

  synchronized long usedBytes() {
    return commits.usedBytes + catchUp.usedBytes;
  }

  /** Returns whether a request fits now, and would overtake no sender that waits for its share. */
  synchronized boolean admits(Priority priority) {
    Share share = shareOf(priority);
    return share.hasRoom() && !share.serving;
  }

  /** Counts a request that is about to be sent. */
  synchronized void charge(Priority priority, int bytes) {
    shareOf(priority).usedBytes += bytes;
  }

  /** Ends a {@link #charge}, because the request has a response or its connection has closed. */
  synchronized void release(Priority priority, int bytes) {
    shareOf(priority).release(bytes);
  }

  /** Queues a sender for one turn. It keeps its place if it already waits with this priority. */
  synchronized void awaitTurn(Sender sender, Priority priority) {
    if (!queueOf(priority).contains(sender)) {
      remove(sender);
      queueOf(priority).add(sender);
      shareOf(priority).serveNext();
    }
    if (!recheckScheduled) {
      recheckScheduled = true;
      scheduler.schedule(RECHECK_MILLIS, this::recheck);
    }
  }

  private synchronized void remove(Sender sender) {
    waiting.values().forEach(queue -> queue.remove(sender));
  }

  private void recheck() {
    List<Sender> senders = new ArrayList<>();
    synchronized (this) {
      recheckScheduled = false;
      waiting.values().forEach(senders::addAll);
    }
    for (Sender sender : senders) {
      if (sender.isStopped()) {
        remove(sender);
      } else {
        awaitTurn(sender, sender.priority());
      }
    }
  }

  private Set<Sender> queueOf(Priority priority) {
    return waiting.computeIfAbsent(priority, absent -> new LinkedHashSet<>());
  }

  private Share shareOf(Priority priority) {
    return priority == Priority.COMMIT ? commits : catchUp;
  }

  private class Share {
    private final List<Priority> order;
    long usedBytes;

    /** Whether a turn is running. While there is room, senders wait only if this is set. */
    boolean serving;

    Share(List<Priority> order) {
      this.order = order;
    }

    boolean hasRoom() {
      return usedBytes + REQUEST_BYTES <= limitBytes / 2;
    }

    void release(int bytes) {
      usedBytes -= bytes;
      serveNext();
    }

    void serveNext() {
      for (Priority priority : order) {
        Set<Sender> queue = queueOf(priority);
        if (!serving && !queue.isEmpty() && hasRoom()) {
          Sender next = queue.iterator().next();
          queue.remove(next);
          serving = true;
          readers.execute(() -> serve(next, priority));
        }
      }
    }

    private void serve(Sender sender, Priority priority) {
      try {
        sender.takeTurn(priority);
      } finally {
        synchronized (SendBudget.this) {
          serving = false;
          serveNext();
        }
      }
    }
  }

  /** Grows with each response, like TCP's window in slow start, and shrinks when a period ends. */
  private final class CatchUpShare extends Share {
    private long period;
    private long releasedInPeriod;
    private long releasedInPreviousPeriod;

    CatchUpShare() {
      super(List.of(Priority.URGENT_CATCH_UP, Priority.CATCH_UP));
    }

    @Override
    boolean hasRoom() {
      advancePeriod();
      long released = Math.max(releasedInPeriod, releasedInPreviousPeriod);
      return super.hasRoom() && usedBytes < Math.max(released, MIN_CATCH_UP_BYTES);
    }

    @Override
    void release(int bytes) {
      advancePeriod();
      releasedInPeriod += bytes;
      super.release(bytes);
    }

    private void advancePeriod() {
      long current = Math.floorDiv(scheduler.nowMillis(), CATCH_UP_PERIOD_MILLIS);
      if (current != period) {
        releasedInPreviousPeriod = current == period + 1 ? releasedInPeriod : 0;
        releasedInPeriod = 0;
        period = current;
      }
    }
  }
}
