package io.millrace.broker.peer;

import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Reopens a data connection that has silently died, for example because a firewall dropped its
 * state. TCP would take about 15 minutes to notice, while pings on the control connection still
 * succeed.
 *
 * <p>Each tick sends a probe that the peer responds to without touching its disk. Runs on the
 * connection's event loop.
 */
final class KeepAlive {

  static final long TICK_MILLIS = 2000;

  /** More than one tick, because responses may still be unread after a local pause. */
  static final int SILENT_TICKS = 3;

  private static final Logger LOG = LoggerFactory.getLogger(KeepAlive.class);

  private final int brokerId;
  private final BooleanSupplier ready;
  private final LongSupplier responses;
  private final Runnable probe;
  private final Runnable reopen;
  private long seenResponses;
  private int silentTicks;

  /**
   * Creates a monitor.
   *
   * @param responses counts the responses received on the connection
   */
  KeepAlive(
      int brokerId,
      BooleanSupplier ready,
      LongSupplier responses,
      Runnable probe,
      Runnable reopen) {
    this.brokerId = brokerId;
    this.ready = ready;
    this.responses = responses;
    this.probe = probe;
    this.reopen = reopen;
  }

  void tick() {
    long now = responses.getAsLong();
    if (now != seenResponses || !ready.getAsBoolean()) {
      seenResponses = now;
      silentTicks = 0;
    }
    if (silentTicks == SILENT_TICKS) {
      silentTicks = 0;
      LOG.warn("No response from broker {}; reopening the data connection", brokerId);
      reopen.run();
    } else if (ready.getAsBoolean()) {
      probe.run();
      silentTicks++;
    }
  }
}
