package io.millrace.simulation.platform;

import io.millrace.broker.common.Platform;
import io.netty.util.Timeout;
import io.netty.util.Timer;
import io.netty.util.TimerTask;
import io.netty.util.concurrent.ScheduledFuture;
import java.util.Set;
import java.util.concurrent.TimeUnit;

/** Netty's coarse timer. As in a timing wheel, a task runs up to one tick late. */
record SimulatedTimer(SimulatedExecutor executor, long tickMillis) implements Timer {

  @Override
  public Timeout newTimeout(TimerTask task, long delay, TimeUnit unit) {
    return new Pending(
        task, unit.toMillis(delay) + 1 + Platform.current().random().nextLong(tickMillis));
  }

  @Override
  public Set<Timeout> stop() {
    executor.shutdown();
    return Set.of();
  }

  private final class Pending implements Timeout {
    private final TimerTask task;
    private final ScheduledFuture<?> future;

    Pending(TimerTask task, long delayMillis) {
      this.task = task;
      future = executor.schedule(this::expire, delayMillis, TimeUnit.MILLISECONDS);
    }

    private Void expire() throws Exception {
      task.run(this);
      return null;
    }

    @Override
    public Timer timer() {
      return SimulatedTimer.this;
    }

    @Override
    public TimerTask task() {
      return task;
    }

    @Override
    public boolean isExpired() {
      return !future.isCancellable() && !isCancelled();
    }

    @Override
    public boolean isCancelled() {
      return future.isCancelled();
    }

    @Override
    public boolean cancel() {
      return future.cancel(false);
    }
  }
}
