package io.millrace.broker.peer;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import io.millrace.broker.common.Platform;
import java.util.Collections;
import java.util.Locale;
import java.util.Map;
import java.util.Set;
import java.util.StringJoiner;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.function.DoubleSupplier;

/**
 * Injected network faults between this broker and its peers: dropped, delayed or randomly lost
 * messages, and limited bandwidth. Connections stay open, as in a real network partition. Faults
 * are not persisted.
 *
 * <p>{@link SlowLinkHandler} limits the bandwidth, and {@link PeerFaultHandler} applies the others.
 * Thread-safe.
 */
public final class NetworkFaults {

  /** Maximum latency and maximum jitter. Their sum stays below the server's 30 s write timeout. */
  public static final int MAX_DELAY_MILLIS = 10_000;

  private static final double MAX_PERCENT = 100;

  /**
   * The faults in one direction.
   *
   * @param dropped whether all messages are dropped
   * @param latencyMillis fixed delay
   * @param jitterMillis maximum additional random delay; message order is preserved
   * @param lossPercent percentage of messages dropped at random
   */
  public record Flow(boolean dropped, int latencyMillis, int jitterMillis, double lossPercent) {

    public static final Flow HEALTHY = new Flow(false, 0, 0, 0);
    public static final Flow BLOCKED = new Flow(true, 0, 0, 0);

    public Flow {
      delay("latency", latencyMillis);
      delay("jitter", jitterMillis);
      // The negation also rejects NaN.
      if (!(lossPercent >= 0 && lossPercent <= MAX_PERCENT)) {
        throw new IllegalArgumentException("loss of " + lossPercent + " % is not in 0 to 100 %");
      }
    }

    private static void delay(String name, int millis) {
      if (millis < 0 || millis > MAX_DELAY_MILLIS) {
        throw new IllegalArgumentException(
            name + " of " + millis + " ms is not in 0 to " + MAX_DELAY_MILLIS + " ms");
      }
    }

    @Override
    public String toString() {
      if (dropped) {
        return "dropped";
      }
      if (equals(HEALTHY)) {
        return "healthy";
      }
      return String.format(
          Locale.ROOT, "%d ms + 0..%d ms, %s %% lost", latencyMillis, jitterMillis, lossPercent);
    }
  }

  /** The faults on messages to and from one peer. */
  public record Link(Flow to, Flow from) {

    static final Link HEALTHY = new Link(Flow.HEALTHY, Flow.HEALTHY);
    public static final Link BLOCKED = new Link(Flow.BLOCKED, Flow.BLOCKED);
  }

  private final DoubleSupplier random;
  private final Set<Integer> stopped = ConcurrentHashMap.newKeySet();
  private volatile Map<Integer, Link> links = Map.of();
  private volatile boolean isolatedFromAll;
  private volatile long clockSkewMillis;
  private volatile long inboundBytesPerSecond;

  @GuardedBy("this")
  private long inboundBusyUntilNanos;

  public NetworkFaults() {
    this(() -> Platform.current().random().nextDouble());
  }

  NetworkFaults(DoubleSupplier random) {
    this.random = random;
  }

  /** Replaces all faults with the given ones, keyed by broker id. */
  public synchronized void replace(Map<Integer, Link> faults) {
    TreeMap<Integer, Link> kept = new TreeMap<>(faults);
    kept.values().removeIf(Link.HEALTHY::equals);
    links = Collections.unmodifiableMap(kept);
  }

  /** Replaces the faults of one peer. */
  public synchronized void set(int brokerId, Link link) {
    Map<Integer, Link> changed = new TreeMap<>(links);
    changed.put(brokerId, link);
    replace(changed);
  }

  /** Drops every message to and from this peer until {@link #heal}. */
  public void isolateFrom(int brokerId) {
    set(brokerId, Link.BLOCKED);
  }

  /** Drops every message to and from all current and future peers, to simulate a crash. */
  public void isolateFromAll() {
    isolatedFromAll = true;
  }

  /**
   * Sets whether a peer in the same JVM is known to have stopped. New connections to it then count
   * as refused without being attempted. {@link #heal} does not change this.
   */
  public void setStopped(int brokerId, boolean isStopped) {
    if (isStopped) {
      stopped.add(brokerId);
    } else {
      stopped.remove(brokerId);
    }
  }

  public boolean isStopped(int brokerId) {
    return stopped.contains(brokerId);
  }

  /** Removes all faults. Messages that are already delayed keep their delay. */
  public synchronized void heal() {
    isolatedFromAll = false;
    inboundBytesPerSecond = 0;
    links = Map.of();
  }

  /** Returns the faults by peer, ignoring {@link #isolateFromAll}. */
  public Map<Integer, Link> active() {
    return links;
  }

  /** Shifts the wall clock that this broker uses and reports to its peers. 0 restores it. */
  public void skewClock(long millis) {
    clockSkewMillis = millis;
  }

  public long clockSkewMillis() {
    return clockSkewMillis;
  }

  /** Limits the bytes that arrive from all peers together. 0 removes the limit. */
  public synchronized void limitInbound(long bytesPerSecond) {
    inboundBytesPerSecond = bytesPerSecond;
    inboundBusyUntilNanos = Platform.current().nanoTime();
  }

  boolean limitsInbound() {
    return inboundBytesPerSecond > 0;
  }

  /** Queues a packet on the inbound link, and returns the nanoseconds until it has arrived. */
  synchronized long queueInbound(int bytes) {
    if (!limitsInbound()) {
      return 0;
    }
    long now = Platform.current().nanoTime();
    long transferNanos = TimeUnit.SECONDS.toNanos(bytes) / inboundBytesPerSecond;
    inboundBusyUntilNanos = now + Math.max(0, inboundBusyUntilNanos - now) + transferNanos;
    return inboundBusyUntilNanos - now;
  }

  boolean isActive() {
    return isolatedFromAll || !links.isEmpty();
  }

  /** Decides whether to drop an outbound message. */
  boolean dropsTo(int brokerId) {
    return isActive() && drops(link(brokerId).to());
  }

  /** Decides whether to drop an inbound message. */
  boolean dropsFrom(int brokerId) {
    return isActive() && drops(link(brokerId).from());
  }

  long delayNanosTo(int brokerId) {
    return delayNanos(link(brokerId).to());
  }

  long delayNanosFrom(int brokerId) {
    return delayNanos(link(brokerId).from());
  }

  private Link link(int brokerId) {
    return links.getOrDefault(brokerId, Link.HEALTHY);
  }

  private boolean drops(Flow flow) {
    return isolatedFromAll
        || flow.dropped()
        || flow.lossPercent() > 0 && random.getAsDouble() * MAX_PERCENT < flow.lossPercent();
  }

  private long delayNanos(Flow flow) {
    long fixed = TimeUnit.MILLISECONDS.toNanos(flow.latencyMillis());
    return flow.jitterMillis() == 0
        ? fixed
        : fixed
            + (long) (random.getAsDouble() * TimeUnit.MILLISECONDS.toNanos(flow.jitterMillis()));
  }

  @Override
  public String toString() {
    StringJoiner all = new StringJoiner("; ").setEmptyValue("none");
    links.forEach(
        (peer, link) ->
            all.add("to broker " + peer + ": " + link.to() + ", from it: " + link.from()));
    if (limitsInbound()) {
      all.add("from all peers: " + inboundBytesPerSecond + " bytes per second");
    }
    return all.toString();
  }
}
