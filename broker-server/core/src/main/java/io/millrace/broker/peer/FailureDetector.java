package io.millrace.broker.peer;

import static java.util.Objects.requireNonNull;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Platform;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.LongSupplier;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Detects failed brokers by exchanging pings, once per broker instead of once per Raft group.
 * Leaders keep their role while their broker is up, and are replaced when it is reported down. A
 * false report costs leader changes, but never data.
 *
 * <p>A broker that was connected is down when it refuses connections or exceeds its silence limit.
 * After a pause of the local process, the timeouts restart.
 *
 * <p>A broker with a starved CPU falls silent again and again, and each round of elections adds to
 * its load. So its limit doubles after a false alarm, and halves after each calm minute, like the
 * adaptive timeouts of Chandra and Toueg's eventually perfect detector:
 *
 * <pre>
 * event                     report      limit afterwards
 * silent for 1.4 s          down, up    1600 ms
 * silent for 1.4 s again    none        1600 ms
 * one calm minute           none         800 ms
 * silent for 20 s           down, up     800 ms (a real outage, which no limit would have covered)
 * </pre>
 *
 * <p>The detector also reopens connections that stopped delivering, because TCP's retransmission
 * backoff would delay recovery from a long outage by minutes.
 *
 * <p>Pings have no responses. Instead, each ping acknowledges the latest ping received from the
 * peer. That takes the connections of both brokers, so both notice if only one of them can connect.
 * Such a link is <em>one-way</em>. Each broker then counts the other as down and sends it no Raft
 * message, as if the link were cut. Otherwise, a leader behind a firewall would keep its role,
 * because Raft uses only the leader's connections, and no other broker could call it.
 *
 * <p>Thread-safe and non-blocking.
 */
public final class FailureDetector implements AutoCloseable {

  /** Receives state changes on an event loop. Must not block. */
  public interface Listener {
    void down(int brokerId, String reason);

    void up(int brokerId);
  }

  /** The network operations that the detector needs. */
  interface Pinger {
    /**
     * Sends a ping if the broker is connected.
     *
     * @param seenEpoch process id in the latest ping from that broker, or 0
     */
    void ping(int brokerId, long epoch, long sentNanos, long seenEpoch, long seenNanos);

    /** Reopens the connections to a broker. */
    void reconnect(int brokerId);
  }

  /** Pings account for most of an idle broker's CPU usage. */
  static final long PING_INTERVAL_MILLIS = 200;

  /** False alarms raise a peer's silence limit to at most four times the configured one. */
  private static final int MAX_DOUBLINGS = 2;

  /** A raised limit halves after this long without a silence that needed it. */
  static final long CALM_MILLIS = 60_000;

  /** Connections are reopened when no ping has been acknowledged for this long. */
  static final long STALE_MILLIS = 5000;

  private static final long STALE_NANOS = TimeUnit.MILLISECONDS.toNanos(STALE_MILLIS);

  /** The pings that an outage has held up arrive within this time of its end. */
  static final long HELD_UP_MILLIS = 1000;

  /** A longer gap between ticks means that the local process was paused. */
  static final long OWN_PAUSE_MILLIS = 400;

  private static final Logger LOG = LoggerFactory.getLogger(FailureDetector.class);

  private enum State {
    NEVER_SEEN,
    UP,
    DOWN
  }

  private static final class Peer {
    @GuardedBy("this")
    State state = State.NEVER_SEEN;

    @GuardedBy("this")
    long downNanos;

    @GuardedBy("this")
    long upNanos;

    volatile long heardNanos;

    @GuardedBy("this")
    boolean silent; // Whether the peer is down only because of its silence.

    @GuardedBy("this")
    long silentSinceNanos;

    @GuardedBy("this")
    int doublings; // Of the silence limit.

    @GuardedBy("this")
    long calmSinceNanos;

    @GuardedBy("this")
    long seenEpoch; // From the peer's latest ping, or 0.

    @GuardedBy("this")
    long seenNanos;

    @GuardedBy("this")
    long lastWorkingNanos; // When the connections last worked or were opened.

    @GuardedBy("this")
    long ackedNanos; // When an acknowledged ping was sent, or the peer was excused from that.

    volatile boolean oneWay;

    Peer(long nowNanos) {
      ackedNanos = nowNanos;
    }
  }

  /** A random non-zero id that distinguishes this process from earlier runs. */
  private final long epoch = 1 + Platform.current().random().nextLong(Long.MAX_VALUE);

  private final Pinger pinger;
  private final LongSupplier nanoClock;
  private final int silenceMillis;
  private final long startNanos;
  private volatile @Nullable Listener listener; // Null unless the detector is running.
  private final Map<Integer, Peer> peers = new ConcurrentHashMap<>();
  private volatile long lastTickNanos;
  private volatile long lastPauseNanos;

  FailureDetector(Pinger pinger, LongSupplier nanoClock, int silenceMillis) {
    this.silenceMillis = silenceMillis;
    this.pinger = pinger;
    this.nanoClock = nanoClock;
    this.startNanos = nanoClock.getAsLong();
    this.lastTickNanos = startNanos;
    this.lastPauseNanos = startNanos;
  }

  /** Returns the configured silence limit. */
  public int silenceMillis() {
    return silenceMillis;
  }

  void setListener(Listener listener) {
    this.listener = listener;
  }

  /** Records any message from a broker. */
  void heard(int brokerId) {
    Peer peer = peers.computeIfAbsent(brokerId, id -> new Peer(nanoClock.getAsLong()));
    peer.heardNanos = nanoClock.getAsLong();
  }

  /** Handles a ping and the acknowledgement that it carries. */
  void pinged(int brokerId, long peerEpoch, long sentNanos, long seenEpoch, long seenNanos) {
    heard(brokerId);
    Peer peer = requireNonNull(peers.get(brokerId));
    synchronized (peer) {
      if (peer.seenEpoch != 0 && peerEpoch != peer.seenEpoch) {
        peer.upNanos = peer.heardNanos; // It restarted so fast that it was never reported as down.
      }
      if (peerEpoch != peer.seenEpoch || sentNanos - peer.seenNanos > 0) {
        peer.seenEpoch = peerEpoch;
        peer.seenNanos = sentNanos;
      }
      // A ping sent before the last reconnect says nothing about the new connections.
      if (seenEpoch == epoch && seenNanos - peer.lastWorkingNanos > 0) {
        peer.lastWorkingNanos = seenNanos;
      }
      if (seenEpoch == epoch && seenNanos - peer.ackedNanos > 0) {
        peer.ackedNanos = seenNanos;
        peer.oneWay &= peer.heardNanos - seenNanos >= STALE_NANOS;
      }
    }
  }

  /**
   * Returns whether an outage may have held up a ping for over a second. TCP delivers such pings
   * when the link returns. A ping is younger than the one that it acknowledges, and than this
   * process. A link that has been up for a second is only slow, and will bring no better ping.
   */
  boolean mayBeHeldUp(int brokerId, long seenEpoch, long seenNanos) {
    long maxAgeNanos = nanoClock.getAsLong() - (seenEpoch == epoch ? seenNanos : startNanos);
    return TimeUnit.NANOSECONDS.toMillis(maxAgeNanos) > HELD_UP_MILLIS
        && upMillis(brokerId) < HELD_UP_MILLIS;
  }

  /** Records a completed handshake on the control connection. */
  void connected(int brokerId) {
    heard(brokerId);
    Peer peer = requireNonNull(peers.get(brokerId));
    synchronized (peer) {
      peer.lastWorkingNanos = peer.heardNanos;
      transition(brokerId, peer, State.UP, "");
    }
  }

  /** Records that the broker refused a TCP connection. */
  void refused(int brokerId) {
    Peer peer = peers.get(brokerId);
    if (peer != null) {
      synchronized (peer) {
        peer.silent = false;
        transition(brokerId, peer, State.DOWN, "connection refused");
      }
    }
  }

  /** Returns how long the broker has been up continuously, or -1 if it is not up. */
  public long upMillis(int brokerId) {
    Peer peer = peers.get(brokerId);
    if (peer == null) {
      return -1;
    }
    synchronized (peer) {
      return peer.state == State.UP
          ? TimeUnit.NANOSECONDS.toMillis(nanoClock.getAsLong() - peer.upNanos)
          : -1;
    }
  }

  /**
   * Like {@link #upMillis}, but also restarts after a pause of this process, during which the other
   * broker may have taken this one for down.
   */
  public long steadyMillis(int brokerId) {
    long now = nanoClock.getAsLong();
    long runningNanos = isTickOverdue(now) ? 0 : now - lastPauseNanos;
    return Math.min(upMillis(brokerId), TimeUnit.NANOSECONDS.toMillis(runningNanos));
  }

  private boolean isTickOverdue(long now) {
    return now - lastTickNanos > TimeUnit.MILLISECONDS.toNanos(OWN_PAUSE_MILLIS);
  }

  /** Returns whether a previously connected broker is suspected to be down. */
  public boolean isDown(int brokerId) {
    Peer peer = peers.get(brokerId);
    if (peer == null) {
      return false;
    }
    synchronized (peer) {
      return peer.state == State.DOWN;
    }
  }

  /** Returns whether a broker has been heard for seconds without acknowledging a ping. */
  public boolean isOneWay(int brokerId) {
    Peer peer = peers.get(brokerId);
    return peer != null && peer.oneWay;
  }

  /** Pings all peers immediately. */
  void pingNow() {
    peers.forEach((brokerId, peer) -> ping(brokerId, peer, nanoClock.getAsLong()));
  }

  /** Called every {@link #PING_INTERVAL_MILLIS}, by one thread. */
  void tick() {
    long now = nanoClock.getAsLong();
    boolean paused = isTickOverdue(now);
    if (paused) {
      lastPauseNanos = now;
    }
    lastTickNanos = now;
    peers.forEach(
        (brokerId, peer) -> {
          ping(brokerId, peer, now);
          checkAcknowledgements(brokerId, peer, now, paused);
          updateState(brokerId, peer, now, paused);
          if (isStale(peer, now, paused)) {
            pinger.reconnect(brokerId);
          }
        });
  }

  private void ping(int brokerId, Peer peer, long now) {
    long seenEpoch;
    long seenNanos;
    synchronized (peer) {
      seenEpoch = peer.seenEpoch;
      seenNanos = peer.seenNanos;
    }
    pinger.ping(brokerId, epoch, now, seenEpoch, seenNanos);
  }

  /** Returns true once per {@link #STALE_MILLIS} without an acknowledged ping. */
  private boolean isStale(Peer peer, long now, boolean paused) {
    synchronized (peer) {
      if (peer.state == State.NEVER_SEEN || paused) {
        peer.lastWorkingNanos = now;
      }
      if (now - peer.lastWorkingNanos < STALE_NANOS) {
        return false;
      }
      peer.lastWorkingNanos = now;
      return true;
    }
  }

  /** A silent peer is simply down. When it returns, it has time for its first acknowledgement. */
  private void checkAcknowledgements(int brokerId, Peer peer, long now, boolean paused) {
    synchronized (peer) {
      if (peer.oneWay) {
        return;
      }
      long silenceNanos = TimeUnit.MILLISECONDS.toNanos(silenceMillis);
      if (paused || now - peer.heardNanos >= STALE_NANOS / 2) {
        peer.ackedNanos = now;
      } else if (now - peer.ackedNanos >= Math.max(STALE_NANOS, silenceNanos)) {
        peer.oneWay = true;
        transition(brokerId, peer, State.DOWN, "connections work in only one direction");
      }
    }
  }

  private void updateState(int brokerId, Peer peer, long now, boolean paused) {
    synchronized (peer) {
      if (peer.state == State.DOWN) {
        if (peer.heardNanos - peer.downNanos > 0) {
          transition(brokerId, peer, State.UP, "");
        }
        return;
      }
      if (paused) {
        peer.heardNanos = now;
      }
      long silence = TimeUnit.NANOSECONDS.toMillis(now - peer.heardNanos);
      if (silence >= limitMillis(peer.doublings)) {
        peer.silent = true;
        peer.silentSinceNanos = peer.heardNanos;
        transition(brokerId, peer, State.DOWN, "silent for " + silence + " ms");
      } else {
        transition(brokerId, peer, State.UP, "");
        lowerLimitIfCalm(peer, now, silence);
      }
    }
  }

  private long limitMillis(int doublings) {
    return (long) silenceMillis << doublings;
  }

  @GuardedBy("peer")
  private void raiseLimitAfterFalseAlarm(Peer peer) {
    long silence = TimeUnit.NANOSECONDS.toMillis(peer.heardNanos - peer.silentSinceNanos);
    if (peer.silent && silence < limitMillis(MAX_DOUBLINGS)) {
      peer.doublings = Math.min(MAX_DOUBLINGS, peer.doublings + 1);
      peer.calmSinceNanos = peer.heardNanos;
    }
    peer.silent = false;
  }

  @GuardedBy("peer")
  private void lowerLimitIfCalm(Peer peer, long now, long silence) {
    if (peer.doublings == 0 || silence >= limitMillis(peer.doublings - 1)) {
      peer.calmSinceNanos = now;
    } else if (now - peer.calmSinceNanos >= TimeUnit.MILLISECONDS.toNanos(CALM_MILLIS)) {
      peer.doublings--;
      peer.calmSinceNanos = now;
    }
  }

  @GuardedBy("peer")
  private void transition(int brokerId, Peer peer, State next, String reason) {
    Listener target = listener;
    if (target == null || peer.state == next || (peer.oneWay && next == State.UP)) {
      return;
    }
    peer.state = next;
    if (next == State.DOWN) {
      peer.downNanos = nanoClock.getAsLong();
      LOG.warn("Broker {} appears to be down: {}", brokerId, reason);
      target.down(brokerId, reason);
    } else {
      peer.upNanos = nanoClock.getAsLong();
      raiseLimitAfterFalseAlarm(peer);
      LOG.info("Broker {} is up", brokerId);
      target.up(brokerId);
    }
  }

  /** Stops reporting changes. */
  @Override
  public void close() {
    listener = null;
  }
}
