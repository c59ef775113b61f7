package io.millrace.jraft;

import static java.util.Objects.requireNonNull;

import com.lmax.disruptor.EventFactory;
import com.lmax.disruptor.EventHandler;
import com.lmax.disruptor.ExceptionHandler;
import com.lmax.disruptor.Sequence;
import com.lmax.disruptor.SequenceBarrier;
import com.lmax.disruptor.WaitStrategy;
import com.lmax.disruptor.dsl.Disruptor;
import com.lmax.disruptor.dsl.EventHandlerGroup;
import com.lmax.disruptor.dsl.ProducerType;
import java.util.concurrent.Executor;
import org.jspecify.annotations.Nullable;

/**
 * A disruptor whose single event handler runs on a shared pool; see {@link RingPump}. JRaft creates
 * four disruptors per Raft group, so a thread for each would mean 4,000 threads for 1,000
 * partitions.
 */
public final class PooledDisruptor<T> extends Disruptor<T> {

  private final Wakeup wakeup;
  private final Executor pool;
  private @Nullable RingPump<T> pump;

  public PooledDisruptor(
      EventFactory<T> events, int ringSize, ProducerType producers, Executor pool) {
    this(events, ringSize, producers, pool, new Wakeup());
  }

  // The executor constructor is deprecated because long-running consumers can exhaust a pool.
  // RingPump returns its thread whenever the ring is empty.
  @SuppressWarnings("deprecation")
  private PooledDisruptor(
      EventFactory<T> events, int ringSize, ProducerType producers, Executor pool, Wakeup wakeup) {
    super(events, ringSize, (Executor) Runnable::run, producers, wakeup);
    this.wakeup = wakeup;
    this.pool = pool;
  }

  @Override
  @SuppressWarnings({"unchecked", "varargs"})
  public EventHandlerGroup<T> handleEventsWith(EventHandler<? super T>... handlers) {
    if (handlers.length != 1 || pump != null) {
      throw new IllegalArgumentException("A pooled disruptor supports exactly one handler");
    }
    pump = new RingPump<>(getRingBuffer(), LogEventGuard.wrap(handlers[0]), pool);
    wakeup.pump = pump;
    return handleEventsWith(pump);
  }

  @Override
  public void setDefaultExceptionHandler(ExceptionHandler<? super T> exceptionHandler) {
    super.setDefaultExceptionHandler(exceptionHandler);
    requireNonNull(pump).setExceptionHandler(exceptionHandler);
  }

  /** Schedules the pump when an event is published. It never blocks. */
  private static final class Wakeup implements WaitStrategy {
    private volatile @Nullable RingPump<?> pump;

    @Override
    public long waitFor(
        long sequence, Sequence cursor, Sequence dependent, SequenceBarrier barrier) {
      return dependent.get();
    }

    @Override
    public void signalAllWhenBlocking() {
      RingPump<?> target = pump;
      if (target != null) {
        target.signal();
      }
    }
  }
}
