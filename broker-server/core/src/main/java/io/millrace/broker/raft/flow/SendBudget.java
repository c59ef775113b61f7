package io.millrace.broker.raft.flow;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Scheduler;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.HashMap;
import java.util.Iterator;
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
public final class SendBudget {

  /** A request takes no further entry once it has this size. */
  public static final int REQUEST_BYTES = 256 << 10;

  /** Lets one request travel while the peer stores another. */
  private static final int MIN_CATCH_UP_BYTES = 2 * REQUEST_BYTES;

  private static final long CATCH_UP_PERIOD_MILLIS = 500;
  private static final long STUCK_MILLIS = 2 * CATCH_UP_PERIOD_MILLIS;

  /** How often the waiting senders are asked for their priority again. */
  public static final long RECHECK_MILLIS = 100;

  /** What a sender waits for. */
  public enum Priority {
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
  public interface Sender {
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

  @GuardedBy("this")
  private final Share commits = new Share(List.of(Priority.COMMIT));

  @GuardedBy("this")
  private final Share catchUp = new CatchUpShare();

  @GuardedBy("this")
  private final Map<Priority, Set<Sender>> waiting = new EnumMap<>(Priority.class);

  @GuardedBy("this")
  private boolean recheckScheduled;

  /** The {@code readers} run the turns, one at a time for each share. */
  public SendBudget(long limitBytes, Scheduler scheduler, Executor readers) {
    this.limitBytes = limitBytes;
    this.scheduler = scheduler;
    this.readers = readers;
  }

  /** Returns how much one group may hold, so that a stuck one leaves room for other commits. */
  public long groupLimitBytes() {
    return limitBytes / 4;
  }

  public synchronized long usedBytes() {
    return commits.usedBytes + catchUp.usedBytes;
  }

  /** Returns whether a request fits now, and would overtake no sender that waits for its share. */
  public synchronized boolean admits(Sender sender, Priority priority) {
    Share share = shareOf(priority);
    return share.hasRoomFor(sender) && !share.serving;
  }

  /** Counts a request that is about to be sent. */
  public synchronized void charge(Sender sender, Priority priority, int bytes) {
    shareOf(priority).charge(sender, bytes);
  }

  /** Ends a {@link #charge}, because the request has a response or its connection has closed. */
  public synchronized void release(Sender sender, Priority priority, int bytes) {
    shareOf(priority).release(sender, bytes);
  }

  /** Queues a sender for one turn. It keeps its place if it already waits with this priority. */
  public synchronized void awaitTurn(Sender sender, Priority priority) {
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
      catchUp.serveNext();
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

  private synchronized Set<Sender> queueOf(Priority priority) {
    return waiting.computeIfAbsent(priority, absent -> new LinkedHashSet<>());
  }

  @GuardedBy("this")
  private Share shareOf(Priority priority) {
    return priority == Priority.COMMIT ? commits : catchUp;
  }

  /** One part of the budget. Guarded by the budget's lock. */
  private class Share {
    private final List<Priority> order;
    long usedBytes;

    /**
     * Whether a turn is running. If not, no waiting sender fits, so a new request overtakes nobody.
     */
    boolean serving;

    Share(List<Priority> order) {
      this.order = order;
    }

    boolean hasRoomFor(Sender sender) {
      return usedBytes + REQUEST_BYTES <= limitBytes / 2;
    }

    void charge(Sender sender, int bytes) {
      usedBytes += bytes;
    }

    void release(Sender sender, int bytes) {
      usedBytes -= bytes;
      serveNext();
    }

    void serveNext() {
      if (serving) {
        return;
      }
      for (Priority priority : order) {
        // If the first sender does not fit, the second may, because the first may be the stuck one.
        Iterator<Sender> queue = queueOf(priority).iterator();
        for (int tried = 0; tried < 2 && queue.hasNext(); tried++) {
          Sender next = queue.next();
          if (hasRoomFor(next)) {
            queue.remove();
            serving = true;
            readers.execute(() -> serve(next, priority));
            return;
          }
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

  /** What one sender has in flight, and since when it has been waiting for a response. */
  private record InFlight(int bytes, long sinceMillis) {}

  /** Grows with each response, like TCP's window in slow start, and shrinks when a period ends. */
  private final class CatchUpShare extends Share {
    private final Map<Sender, InFlight> inFlight = new HashMap<>();
    private long period;
    private long releasedInPeriod;
    private long releasedInPreviousPeriod;

    CatchUpShare() {
      super(List.of(Priority.URGENT_CATCH_UP, Priority.CATCH_UP));
    }

    @Override
    boolean hasRoomFor(Sender sender) {
      advancePeriod();
      long released = Math.max(releasedInPeriod, releasedInPreviousPeriod);
      return super.hasRoomFor(sender)
          && (usedBytes < Math.max(released, MIN_CATCH_UP_BYTES) || isHeldUpFor(sender));
    }

    /**
     * Returns whether all that is in flight belongs to one other group, whose follower seems stuck.
     * The others then go on with one request at a time.
     */
    private boolean isHeldUpFor(Sender sender) {
      return inFlight.size() == 1
          && !inFlight.containsKey(sender)
          && scheduler.nowMillis() - inFlight.values().iterator().next().sinceMillis > STUCK_MILLIS;
    }

    @Override
    void charge(Sender sender, int bytes) {
      InFlight before = inFlight.getOrDefault(sender, new InFlight(0, scheduler.nowMillis()));
      inFlight.put(sender, new InFlight(before.bytes + bytes, before.sinceMillis));
      super.charge(sender, bytes);
    }

    @Override
    void release(Sender sender, int bytes) {
      int rest = requireNonNull(inFlight.remove(sender)).bytes - bytes;
      if (rest > 0) {
        inFlight.put(sender, new InFlight(rest, scheduler.nowMillis()));
      }
      advancePeriod();
      releasedInPeriod += bytes;
      super.release(sender, bytes);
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
