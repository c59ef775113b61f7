package io.millrace.jraft;

import static java.util.Objects.requireNonNull;

import com.lmax.disruptor.EventHandler;
import com.lmax.disruptor.EventPoller;
import com.lmax.disruptor.EventPoller.PollState;
import com.lmax.disruptor.EventProcessor;
import com.lmax.disruptor.ExceptionHandler;
import com.lmax.disruptor.RingBuffer;
import com.lmax.disruptor.Sequence;
import java.util.concurrent.Executor;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Consumes a ring buffer on a shared pool. Publishing an event schedules the pump, which drains the
 * ring and then releases the thread.
 *
 * <p>Any thread may call {@link #signal}. Events are handled in order, and each call of the handler
 * happens-before the next. As in the stock disruptor, an event whose handler throws an exception is
 * passed to the exception handler and skipped.
 */
final class RingPump<T> implements EventProcessor {

  private static final Logger LOG = LoggerFactory.getLogger(RingPump.class);

  /** The number of batches handled before the thread is yielded to other rings. */
  private static final int RUN_BATCHES = 16;

  private final EventPoller<T> poller;
  private final EventHandler<? super T> handler;

  /** The handler if this is the ring of a log manager, and otherwise null. */
  private final @Nullable DeferredAppends<?> appends;

  private final Executor pool;
  private final EventPoller.Handler<T> oneEvent = this::handle;
  // Pending signals. The thread that raises the count from 0 schedules the pump, and the pump exits
  // only after lowering it to 0. A flag would not be enough: the read-modify-write on both sides is
  // needed to make the published event visible to the pump.
  private final AtomicInteger signals = new AtomicInteger();
  private volatile @Nullable ExceptionHandler<? super T> exceptions;
  private volatile boolean running;

  RingPump(RingBuffer<T> ring, EventHandler<? super T> handler, Executor pool) {
    this.poller = ring.newPoller();
    this.handler = handler;
    this.appends = handler instanceof DeferredAppends<?> deferring ? deferring : null;
    this.pool = pool;
  }

  void setExceptionHandler(ExceptionHandler<? super T> exceptionHandler) {
    exceptions = exceptionHandler;
  }

  /** Called after an event is published. */
  void signal() {
    if (running && signals.getAndIncrement() == 0) {
      pool.execute(this::pump);
    }
  }

  private void pump() {
    int handled = signals.get();
    do {
      int batches = 0;
      while (running && poll() == PollState.PROCESSING) {
        if (isDeferred()) {
          requireNonNull(requireNonNull(appends).awaited())
              .whenComplete((result, failure) -> pool.execute(this::resume));
          return;
        }
        if (++batches == RUN_BATCHES) {
          pool.execute(this::pump); // The count stays above 0, so no second pump starts.
          return;
        }
      }
      // An event that is claimed and not yet published is signalled by its publisher.
      handled = signals.addAndGet(-handled);
    } while (handled != 0);
  }

  private boolean isDeferred() {
    return appends != null && appends.awaited() != null;
  }

  private void resume() {
    requireNonNull(appends).resume();
    pump();
  }

  private PollState poll() {
    try {
      return poller.poll(oneEvent);
    } catch (Exception e) {
      throw new IllegalStateException("Unexpected exception from the event poller", e);
    }
  }

  private boolean handle(T event, long sequence, boolean endOfBatch) {
    try {
      handler.onEvent(event, sequence, endOfBatch);
    } catch (Exception failure) {
      report(failure, sequence, event);
    }
    return !isDeferred();
  }

  private void report(Throwable failure, long sequence, T event) {
    ExceptionHandler<? super T> target = exceptions;
    try {
      if (target != null) {
        target.handleEventException(failure, sequence, event);
      } else {
        LOG.error("Failed to handle event {}", sequence, failure);
      }
    } catch (RuntimeException e) {
      // Keep draining: the ring has no other consumer.
      e.addSuppressed(failure);
      LOG.error("Exception handler failed for event {}", sequence, e);
    }
  }

  @Override
  public Sequence getSequence() {
    return poller.getSequence();
  }

  /** Starts consuming. Called once by {@code Disruptor.start}. */
  @Override
  public void run() {
    running = true;
    signal();
  }

  @Override
  public void halt() {
    running = false;
  }

  @Override
  public boolean isRunning() {
    return running;
  }
}
