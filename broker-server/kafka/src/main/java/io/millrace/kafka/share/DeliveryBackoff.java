package io.millrace.kafka.share;

import com.google.errorprone.annotations.concurrent.GuardedBy;

/**
 * Slows down the deliveries to a member that fetches records here and never acknowledges them.
 *
 * <p>Kafka's Java client does that while its application renews the lease of a long job. It keeps
 * fetching from the other brokers into a buffer that the application does not read:
 *
 * <pre>
 * application        client                 broker 2
 * renews job 1       fetches       -&gt;       leases job 2
 * renews job 1                              the lease of job 2 expires
 * renews job 1       fetches       -&gt;       leases job 2 again
 * ...                                       dead-letters job 2 as one that crashes its workers
 * accepts job 1      hands over all copies of job 2
 * </pre>
 *
 * <p>So a member that has acknowledged nothing for a whole lease must wait before each further
 * delivery, first for two leases and then twice as long each time. Other workers can take the
 * records meanwhile. It is not stopped altogether, because a client drops the acknowledgements for
 * a partition that has changed its leader, and would then never receive anything again.
 *
 * <p>Times are in milliseconds of a monotonic clock. Thread-safe.
 */
final class DeliveryBackoff {

  /**
   * Keeps the wait from overflowing a long. With a lease of 30 s, the longest wait is two years.
   */
  private static final int MAX_DOUBLINGS = 20;

  @GuardedBy("this")
  private boolean awaitsAcknowledgement;

  // These describe the deliveries since the last acknowledgement.
  @GuardedBy("this")
  private long firstExpiryMillis;

  @GuardedBy("this")
  private long lastDeliveryMillis;

  @GuardedBy("this")
  private int doublings;

  /** Returns whether the member may receive records now. */
  synchronized boolean allowsDelivery(long nowMillis, long leaseMillis) {
    return !isOverdue(nowMillis)
        || nowMillis - lastDeliveryMillis >= (2 * leaseMillis) << doublings;
  }

  /** Records that a response has leased records to the member. */
  synchronized void delivered(long nowMillis, long leaseMillis) {
    if (!awaitsAcknowledgement) {
      awaitsAcknowledgement = true;
      firstExpiryMillis = nowMillis + leaseMillis;
      doublings = 0;
    } else if (isOverdue(nowMillis)) {
      doublings = Math.min(doublings + 1, MAX_DOUBLINGS);
    }
    lastDeliveryMillis = nowMillis;
  }

  /**
   * Ends the wait, because the member has acknowledged a record and so is reading its buffer again.
   * That also holds if the acknowledgement fails. A request that renews a lease does not count.
   */
  synchronized void acknowledged() {
    awaitsAcknowledgement = false;
  }

  @GuardedBy("this")
  private boolean isOverdue(long nowMillis) {
    return awaitsAcknowledgement && nowMillis >= firstExpiryMillis;
  }
}
