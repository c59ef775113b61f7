package io.millrace.broker.cluster;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.cluster.metadata.state.RaftGroupId;
import io.millrace.broker.common.Scheduler;
import io.millrace.protocol.message.LeaderAnnouncement;
import java.util.Collection;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Announces to the other brokers which partitions this broker leads.
 *
 * <p>New leaderships are batched into incremental announcements. A full list is sent after losing a
 * leadership, when a peer connects, and periodically, which makes up for lost or reordered
 * announcements.
 *
 * <p>Thread-safe.
 */
public final class LeaderAnnouncer implements LeaderDirectory.Listener, AutoCloseable {

  /** The least time between two announcements, so that a wave of elections causes few. */
  public static final long BATCH_MILLIS = 5;

  public static final long REPEAT_MILLIS = 5000;

  /** Sends an announcement on a best-effort basis, without blocking. */
  public interface Sender {
    void send(int brokerId, LeaderAnnouncement announcement);
  }

  private final int self;
  private final LeaderDirectory directory;
  private final Supplier<Collection<Integer>> otherBrokers;
  private final Sender sender;
  private final Scheduler scheduler;

  @GuardedBy("this")
  private final TreeMap<RaftGroupId, Long> gained = new TreeMap<>();

  @GuardedBy("this")
  private boolean lost;

  @GuardedBy("this")
  private Scheduler.@Nullable Scheduled flush;

  @GuardedBy("this")
  private Scheduler.@Nullable Scheduled repeat;

  @GuardedBy("this")
  private long nextFlushMillis = Long.MIN_VALUE;

  @GuardedBy("this")
  private boolean closed;

  public LeaderAnnouncer(
      int localBrokerId,
      LeaderDirectory directory,
      Supplier<Collection<Integer>> otherBrokers,
      Sender sender,
      Scheduler scheduler) {
    self = localBrokerId;
    this.directory = directory;
    this.otherBrokers = otherBrokers;
    this.sender = sender;
    this.scheduler = scheduler;
  }

  public void start() {
    directory.addListener(this);
    repeat();
  }

  @Override
  public void leadersChanged() {
    // Only local leaders are announced.
  }

  @Override
  public synchronized void localLeaderChanged(RaftGroupId key, long term) {
    if (closed) {
      return;
    }
    if (term > 0) {
      gained.put(key, term);
    } else {
      gained.remove(key);
      lost = true;
    }
    if (flush == null) {
      long now = scheduler.nowMillis();
      flush = scheduler.schedule(Math.max(now, nextFlushMillis) - now, this::flush);
    }
  }

  private void flush() {
    LeaderAnnouncement announcement;
    synchronized (this) {
      flush = null;
      nextFlushMillis = scheduler.nowMillis() + BATCH_MILLIS;
      if (closed) {
        return;
      }
      announcement = lost ? directory.localLeaders() : gainedOnly();
      lost = false;
      gained.clear();
    }
    sendToAll(announcement);
  }

  @GuardedBy("this")
  private LeaderAnnouncement gainedOnly() {
    LeaderAnnouncement.Builder announcement = LeaderAnnouncement.newBuilder().setBrokerId(self);
    gained.forEach((key, term) -> announcement.addLed(LeaderDirectory.toMessage(key, term)));
    return announcement.build();
  }

  private synchronized void repeatLater() {
    if (!closed) {
      repeat = scheduler.schedule(REPEAT_MILLIS, this::repeat);
    }
  }

  private void repeat() {
    repeatLater();
    sendToAll(directory.localLeaders());
  }

  /** Sends the full list to a broker that has just connected. */
  public void peerConnected(int brokerId) {
    sender.send(brokerId, directory.localLeaders());
  }

  private void sendToAll(LeaderAnnouncement announcement) {
    for (int broker : otherBrokers.get()) {
      if (broker != self) {
        sender.send(broker, announcement);
      }
    }
  }

  @Override
  public void close() {
    directory.removeListener(this);
    synchronized (this) {
      closed = true;
      if (flush != null) {
        flush.cancel();
      }
      if (repeat != null) {
        repeat.cancel();
      }
    }
  }
}
