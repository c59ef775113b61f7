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
 * <p>Not thread-safe.
 */
public final class ProgressMonitor {

  public static final long REPORT_MILLIS = 1000;
  static final long TICK_MILLIS = 2000;

  /** More than one tick, because responses may still be unread after a local pause. */
  static final int SILENT_TICKS = 3;

  private int silentTicks;

  ProgressMonitor() {}

  void progressed() {
    silentTicks = 0;
  }

  /** Returns whether the connection has stalled. Call it every {@link #TICK_MILLIS}. */
  boolean tick(boolean awaitsResponse) {
    boolean stalled = awaitsResponse && silentTicks == SILENT_TICKS;
    silentTicks = awaitsResponse && !stalled ? silentTicks + 1 : 0;
    return stalled;
  }
}
