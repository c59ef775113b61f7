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
 * The time by which a leader dates records and says how old they are: that of this broker's own
 * clock, unless it is more than a minute from the median of the brokers' clocks; then the median.
 *
 * <p>A step forward that no majority contradicts may be wrong, or be right, as after a suspension
 * of the machine. So records are dated by it at once, but it makes nothing older: see {@link
 * #millisForAge}.
 *
 * <p>Threads: any.
 */
public final class ClusterClock {

  static final long TOLERANCE_MILLIS = 60_000;

  /** After a power cut all brokers are there again by then, or an operator knows why not. */
  static final long STARTUP_GRACE_MILLIS = 5 * 60_000;

  private static final Logger LOG = LoggerFactory.getLogger(ClusterClock.class);

  /** The time went forward by more than the tolerance at once. */
  private record Jump(long uptimeMillis, long millis) {}

  private final LongSupplier ownClock;
  private final LongSupplier uptime;
  private final Map<Integer, Long> peerOffsets =
      new TreeMap<>(); // Guarded by this, as is what follows.
  private final List<Jump> jumps = new ArrayList<>();
  private final long startMillis;
  private long lastAhead;
  private boolean skewed;
  private boolean awaitsOthers;

  /** By how much the clocks of the others are ahead of the uptime, ascending. */
  private volatile long[] others = {};

  public ClusterClock() {
    this(System::currentTimeMillis, () -> System.nanoTime() / 1_000_000);
  }

  /**
   * @param ownClock milliseconds since 1970 as the machine has them
   * @param uptime milliseconds that nobody can set
   */
  public ClusterClock(LongSupplier ownClock, LongSupplier uptime) {
    this.ownClock = ownClock;
    this.uptime = uptime;
    this.startMillis = uptime.getAsLong();
    this.lastAhead = ownClock.getAsLong() - startMillis;
  }

  /** There is another broker, which will say what its clock shows. */
  synchronized void awaitOthers() {
    awaitsOthers = true;
  }

  /** What the clock of another broker shows now; stays, and goes on, until it says more. */
  synchronized void updatePeer(int brokerId, long millis) {
    peerOffsets.put(brokerId, millis - uptime.getAsLong());
    others = peerOffsets.values().stream().mapToLong(Long::longValue).sorted().toArray();
    long skew = skewMillis();
    if (skewed != (skew != 0)) {
      skewed = skew != 0;
      if (skewed) {
        LOG.warn(
            "this broker's clock is {} {} those of most brokers, so records are dated by theirs",
            Duration.ofMillis(Math.abs(skew)),
            skew > 0 ? "ahead of" : "behind");
      } else {
        LOG.info("this broker's clock agrees with those of most brokers again");
      }
    }
  }

  /** This broker's clock, right or wrong. */
  public long ownMillis() {
    return ownClock.getAsLong();
  }

  public long millis() {
    long own = ownMillis();
    return own + correction(own - uptime.getAsLong());
  }

  /** How far this broker's clock is ahead of those of most brokers; 0 = by a minute at most. */
  public long skewMillis() {
    return -correction(ownMillis() - uptime.getAsLong());
  }

  private long correction(long ahead) {
    long[] sorted = others;
    if (sorted.length == 0) {
      return 0;
    }
    // With this broker's own among them; of an even number the earlier one, which deletes less.
    int middle = sorted.length / 2;
    long median = Math.min(ahead, sorted[middle]);
    if (middle > 0) {
      median = Math.max(median, sorted[middle - 1]);
    }
    return Math.abs(median - ahead) > TOLERANCE_MILLIS ? median - ahead : 0;
  }

  /**
   * The time by which something may be called older than an age. A step forward counts only when
   * that age has passed since: what was there before it is that old then by any clock. Nothing is
   * old while a broker that has just started waits for the first word of another one.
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
          "the time went forward by {} at once: it makes no record older", Duration.ofMillis(jump));
      jumps.add(new Jump(up, jump));
    }
    long unconfirmed =
        jumps.stream().filter(s -> up - s.uptimeMillis < ageMillis).mapToLong(Jump::millis).sum();
    return now - unconfirmed;
  }
}
