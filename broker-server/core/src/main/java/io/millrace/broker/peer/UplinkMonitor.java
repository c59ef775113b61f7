package io.millrace.broker.peer;

import com.google.errorprone.annotations.concurrent.GuardedBy;
import java.util.HashMap;
import java.util.Map;
import java.util.function.LongSupplier;

/**
 * Tells whether this broker's outgoing link is too slow for the partitions that it leads.
 *
 * <p>A leader sends each record twice. If its link cannot carry that, no follower needs to lag,
 * because the commit index advances only as fast as the faster follower. The acks just take longer
 * and longer. What shows the cause is that bytes always wait in the buffers of the data
 * connections: for seconds, not one keep-alive gets through quickly. CoDel (RFC 8289) calls that a
 * standing queue. A queue towards one peer may be that peer's fault, but queues towards several are
 * this broker's.
 *
 * <p>Such a broker hands its busy partitions to other replicas, unless most brokers are saturated
 * too. Its queues then disappear, although its link is as slow as before. So it keeps counting as
 * saturated for a while, and for twice as long after each relapse:
 *
 * <pre>
 * 0:00   queues begin to stand
 * 0:03   the broker reports a saturated uplink
 * 0:05   it hands over its busy partitions, and the queues drain
 * 1:05   the report ends, and the balancer returns partitions
 * 1:10   it hands them over again
 * 3:10   the report ends
 * </pre>
 *
 * <p>Thread-safe.
 */
public final class UplinkMonitor {

  /**
   * A keep-alive has waited in a queue if it took this much longer than on an idle connection. The
   * value is low, because a producer with few requests in flight keeps the queue short while its
   * own backlog grows.
   */
  static final long QUEUE_DELAY_MILLIS = 50;

  /** Queues that stand this long saturate the uplink. A burst drains sooner. */
  static final long REPORT_AFTER_MILLIS = 3000;

  /** For how long the report outlasts the queues, unless there was a relapse. */
  static final long MIN_REPORT_MILLIS = 60_000;

  static final long MAX_REPORT_MILLIS = 16 * MIN_REPORT_MILLIS;

  private final LongSupplier nowMillis;

  /** For how long a queue has been standing on the connection to each peer. */
  @GuardedBy("this")
  private final Map<Integer, Long> queuedMillis = new HashMap<>();

  @GuardedBy("this")
  private long reportMillis = MIN_REPORT_MILLIS;

  @GuardedBy("this")
  private long saturatedUntilMillis = Long.MIN_VALUE;

  /**
   * Whether partitions were handed over during the last report. Only then does the next one last
   * longer. Otherwise, a periodic bulk load would soon make all brokers count as saturated all the
   * time.
   */
  @GuardedBy("this")
  private boolean handedOver;

  UplinkMonitor(LongSupplier nowMillis) {
    this.nowMillis = nowMillis;
  }

  /** Returns whether the link is delaying acks now. */
  public synchronized boolean hasStandingQueues() {
    return queuedMillis.values().stream().filter(queued -> queued >= REPORT_AFTER_MILLIS).count()
        > 1;
  }

  /** Returns whether queues have lately been standing. */
  synchronized boolean isSaturated() {
    return nowMillis.getAsLong() < saturatedUntilMillis;
  }

  /** Returns whether this broker leads less because of its link, which may have recovered since. */
  public synchronized boolean isRelieved() {
    return handedOver && isSaturated();
  }

  /** Records that this broker has given up partitions because of its uplink. */
  public synchronized void handedOver() {
    handedOver = true;
  }

  /** Records for how long a queue has been standing on the data connection to a peer, or 0. */
  synchronized void observe(int peer, long millis) {
    queuedMillis.put(peer, millis);
    if (hasStandingQueues()) {
      long now = nowMillis.getAsLong();
      if (now >= saturatedUntilMillis) {
        boolean relapsed = handedOver && now < saturatedUntilMillis + MAX_REPORT_MILLIS;
        reportMillis = relapsed ? Math.min(2 * reportMillis, MAX_REPORT_MILLIS) : MIN_REPORT_MILLIS;
        handedOver = false;
      }
      saturatedUntilMillis = now + reportMillis;
    }
  }
}
