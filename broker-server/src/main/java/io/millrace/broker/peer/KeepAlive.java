package io.millrace.broker.peer;

import java.util.function.BooleanSupplier;
import java.util.function.LongSupplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Notices a data connection that is dead although nobody closed it, and has it opened anew. A
 * firewall forgets a connection that was idle for minutes; entries would be repeated into it until
 * TCP gives up, a quarter of an hour later, while the pings on the control connection get through.
 *
 * <p>Each tick asks for something that the other side answers at once, whatever its disk does. Any
 * response shows that the connection works, and the ticks keep it from being idle.
 *
 * <p>Threads: the event loop of the connection.
 */
final class KeepAlive {

  static final long TICK_MILLIS = 2000;

  /** More than one: after a pause of this process the responses have not been read yet. */
  static final int SILENT_TICKS = 3;

  private static final Logger LOG = LoggerFactory.getLogger(KeepAlive.class);

  private final int brokerId;
  private final BooleanSupplier ready;
  private final LongSupplier responses;
  private final Runnable ask;
  private final Runnable reopen;
  private long seenResponses;
  private int silentTicks;

  /**
   * @param responses that came from the broker on this connection
   */
  KeepAlive(
      int brokerId, BooleanSupplier ready, LongSupplier responses, Runnable ask, Runnable reopen) {
    this.brokerId = brokerId;
    this.ready = ready;
    this.responses = responses;
    this.ask = ask;
    this.reopen = reopen;
  }

  /** What a tick throws would end the ticks; memory for the question can be missing. */
  void tick() {
    try {
      look();
    } catch (RuntimeException | Error e) {
      LOG.error("a look at the data connection to broker {} failed", brokerId, e);
    }
  }

  private void look() {
    long now = responses.getAsLong();
    if (now != seenResponses || !ready.getAsBoolean()) {
      seenResponses = now;
      silentTicks = 0;
    }
    if (silentTicks == SILENT_TICKS) {
      silentTicks = 0;
      LOG.warn("nothing comes back from broker {}: its data connection is opened anew", brokerId);
      reopen.run();
    } else if (ready.getAsBoolean()) {
      ask.run();
      silentTicks++;
    }
  }
}
