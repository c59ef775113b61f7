package io.millrace.broker.peer;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The clock used for record timestamps and retention. It follows the local clock unless that
 * differs from the median of all brokers' clocks by more than a minute, in which case it follows
 * the median.
 *
 * <p>A forward jump may be an error or a resume from suspension. It affects timestamps immediately,
 * but does not make records expire: see {@link #millisForAge}.
 *
 * <p>Thread-safe.
 */
public final class ClusterClock {

  static final long TOLERANCE_MILLIS = 60_000;

  /** Maximum time that retention waits for another broker's clock after startup. */
  static final long STARTUP_GRACE_MILLIS = 5 * 60_000;

  private static final Logger LOG = LoggerFactory.getLogger(ClusterClock.class);

  /** A forward jump larger than the tolerance. */
  private record Jump(long uptimeMillis, long millis) {}

  private final LongSupplier ownClock;
  private final LongSupplier uptime;
  private final Map<Integer, Long> peerOffsets = new TreeMap<>(); // Guarded by this.
  private final List<Jump> jumps = new ArrayList<>();
  private final long startMillis;
  private long lastAhead;
  private boolean skewed;
  private boolean awaitsOthers;

  /** The peers' clocks as offsets from the local uptime, in ascending order. */
  private volatile long[] others = {};

  public ClusterClock() {
    this(System::currentTimeMillis, () -> System.nanoTime() / 1_000_000);
  }

  /**
   * Creates a clock.
   *
   * @param ownClock wall clock, in milliseconds since the epoch
   * @param uptime monotonic clock, in milliseconds
   */
  public ClusterClock(LongSupplier ownClock, LongSupplier uptime) {
    this.ownClock = ownClock;
    this.uptime = uptime;
    this.startMillis = uptime.getAsLong();
    this.lastAhead = ownClock.getAsLong() - startMillis;
  }

  /** Records that the cluster has other brokers. */
  synchronized void awaitOthers() {
    awaitsOthers = true;
  }

  /** Records a peer's current time, which is extrapolated until its next report. */
  public synchronized void updatePeer(int brokerId, long millis) {
    peerOffsets.put(brokerId, millis - uptime.getAsLong());
    others = peerOffsets.values().stream().mapToLong(Long::longValue).sorted().toArray();
    long skew = skewMillis();
    if (skewed != (skew != 0)) {
      skewed = skew != 0;
      if (skewed) {
        LOG.warn(
            "The local clock is {} {} the cluster median; using the median for timestamps",
            Duration.ofMillis(Math.abs(skew)),
            skew > 0 ? "ahead of" : "behind");
      } else {
        LOG.info("The local clock agrees with the cluster median again");
      }
    }
  }

  /** Returns the uncorrected local time. */
  public long ownMillis() {
    return ownClock.getAsLong();
  }

  public long millis() {
    long own = ownMillis();
    return own + correction(own - uptime.getAsLong());
  }

  /** Returns how far the local clock is ahead of the median, or 0 if within the tolerance. */
  public long skewMillis() {
    return -correction(ownMillis() - uptime.getAsLong());
  }

  private long correction(long ahead) {
    long[] sorted = others;
    if (sorted.length == 0) {
      return 0;
    }
    // The median includes the local clock. With an even count, use the earlier
    // of the two middle values, so that retention deletes less.
    int middle = sorted.length / 2;
    long median = Math.min(ahead, sorted[middle]);
    if (middle > 0) {
      median = Math.max(median, sorted[middle - 1]);
    }
    return Math.abs(median - ahead) > TOLERANCE_MILLIS ? median - ahead : 0;
  }

  /**
   * Returns the time to use when testing whether data is older than {@code ageMillis}. A forward
   * jump is ignored until that much time has really passed. Returns 0 while waiting for the first
   * peer clock after startup.
   */
  public synchronized long millisForAge(long ageMillis) {
    long now = millis();
    long up = uptime.getAsLong();
    if (awaitsOthers && others.length == 0 && up - startMillis < STARTUP_GRACE_MILLIS) {
      return 0;
    }
    long jump = now - up - lastAhead;
    lastAhead = now - up;
    if (jump > TOLERANCE_MILLIS) {
      LOG.warn(
          "The clock jumped forward by {}; retention ignores the jump", Duration.ofMillis(jump));
      jumps.add(new Jump(up, jump));
    }
    long unconfirmed =
        jumps.stream().filter(s -> up - s.uptimeMillis < ageMillis).mapToLong(Jump::millis).sum();
    return now - unconfirmed;
  }
}
