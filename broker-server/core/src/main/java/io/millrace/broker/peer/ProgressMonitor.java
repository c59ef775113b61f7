package io.millrace.broker.peer;

/**
 * Decides when a connection for bulk data has failed: when nothing has moved on it for six seconds.
 * TCP would take about 15 minutes to notice that a firewall has dropped the connection's state.
 *
 * <p>A timeout for each request cannot tell a slow link from a dead one, and makes a slow one
 * worse:
 *
 * <pre>
 * 0 s    16 MB are queued on a link that carries 2 MB a second
 * 5 s    the request times out, and its sender queues a second copy
 * 8 s    the response to the first copy arrives, too late
 * 10 s   the second copy times out, and so on until the sender has no memory left
 * </pre>
 *
 * <p>Any byte from the peer counts as progress. A peer that is still receiving a large request says
 * so every {@link #REPORT_MILLIS}, because its response may be minutes away.
 *
 * <p>It also measures for how long a queue has been standing on the connection, which then makes
 * progress but delays every keep-alive; see {@link UplinkMonitor}.
 *
 * <p>Not thread-safe.
 */
public final class ProgressMonitor {

  public static final long REPORT_MILLIS = 250;
  static final long TICK_MILLIS = 1000;

  /** More than one tick, because responses may still be unread after a local pause. */
  static final int SILENT_TICKS = 6;

  private int silentTicks;

  /**
   * The ticks since a keep-alive last returned without delay. A tick in which nothing arrived is
   * not counted, because the peer may be paused.
   */
  private int queuedTicks;

  /** The round trip without a queue. */
  private long baseMillis = Long.MAX_VALUE;

  ProgressMonitor() {}

  void progressed() {
    silentTicks = 0;
  }

  /**
   * Records the round trip of a keep-alive. One that was sent on an idle connection had no request
   * to wait for, so it measures the distance to the peer, which changes with the route.
   */
  void keepAliveReturned(long roundTripMillis, boolean sentWhileIdle) {
    baseMillis = sentWhileIdle ? roundTripMillis : Math.min(baseMillis, roundTripMillis);
    if (roundTripMillis - baseMillis < UplinkMonitor.QUEUE_DELAY_MILLIS) {
      queuedTicks = 0;
    }
  }

  /** Returns for how long a queue has been standing. Call it after {@link #tick}. */
  long queuedMillis() {
    // A connection without a queue also counts one tick between two keep-alives.
    return Math.max(0, queuedTicks - 1) * TICK_MILLIS;
  }

  /** Returns whether the connection has stalled. Call it every {@link #TICK_MILLIS}. */
  boolean tick(boolean awaitsResponse) {
    boolean stalled = awaitsResponse && silentTicks == SILENT_TICKS;
    if (stalled || !awaitsResponse) {
      silentTicks = 0;
      queuedTicks = 0;
    } else {
      queuedTicks += silentTicks == 0 ? 1 : 0;
      silentTicks++;
    }
    return stalled;
  }
}
