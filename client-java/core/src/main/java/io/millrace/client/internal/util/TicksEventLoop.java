package io.millrace.client.internal.util;

import io.netty.channel.SingleThreadIoEventLoop;
import io.netty.channel.nio.NioIoHandler;
import io.netty.util.concurrent.DefaultThreadFactory;
import io.netty.util.concurrent.Ticker;
import java.util.concurrent.TimeUnit;

/** An event loop on a daemon thread. Its timers follow {@link Ticks} instead of Netty's clock. */
public final class TicksEventLoop extends SingleThreadIoEventLoop {

  private static final Ticker TICKER =
      new Ticker() {
        @Override
        public long initialNanoTime() {
          return Ticks.origin();
        }

        @Override
        public long nanoTime() {
          return Ticks.now();
        }

        @Override
        public void sleep(long delay, TimeUnit unit) throws InterruptedException {
          unit.sleep(delay);
        }
      };

  public TicksEventLoop(String threadName) {
    super(null, new DefaultThreadFactory(threadName, true), NioIoHandler.newFactory());
  }

  @Override
  public Ticker ticker() {
    return TICKER;
  }
}
