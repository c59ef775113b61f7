package io.millrace.jraft;

import static java.util.Objects.requireNonNull;

import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.storage.LogManager.StableClosure;
import com.lmax.disruptor.EventHandler;
import io.millrace.pools.RaftPools;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.jspecify.annotations.Nullable;

/**
 * Lets a log storage return from an append before it is durable. JRaft expects the storage to
 * block, so fifty logs that wait for one shared fsync would need fifty threads.
 *
 * <p>To JRaft, a deferred append looks like a blocking one. The callbacks that acknowledge it are
 * held back, and the {@link RingPump} of its log handles no other event until they have run.
 *
 * <p>An instance wraps the event handler of one log manager, and is confined to its pump.
 */
public final class DeferredAppends<T> implements EventHandler<T> {

  private static final ThreadLocal<DeferredAppends<?>> APPENDING = new ThreadLocal<>();

  private final EventHandler<T> handler;
  private final List<Runnable> held = new ArrayList<>();
  private @Nullable CompletableFuture<?> awaited;
  private @Nullable BooleanSupplier finish;

  /** Stays set, or JRaft would acknowledge a repeated request for the entries from its memory. */
  private boolean failed;

  DeferredAppends(EventHandler<T> handler) {
    this.handler = handler;
  }

  /**
   * Returns whether the calling storage may defer its append. It may not if JRaft appends on its
   * way to something else, such as a truncation or a shutdown.
   */
  public static boolean isPossible() {
    DeferredAppends<?> current = APPENDING.get();
    return current != null && current.awaited == null;
  }

  /**
   * Defers the current append until a future completes. Requires {@link #isPossible}.
   *
   * @param finish then runs as the log's thread, and returns whether the entries are durable
   */
  public static void defer(CompletableFuture<?> until, BooleanSupplier finish) {
    DeferredAppends<?> current = APPENDING.get();
    current.awaited = until;
    current.finish = finish;
  }

  @Override
  public void onEvent(T event, long sequence, boolean endOfBatch) throws Exception {
    var callback = (StableClosure) LogEventGuard.CALLBACK.get(event);
    if (callback != null && callback.getEntries() != null) {
      LogEventGuard.CALLBACK.set(event, new HeldCallback(callback));
      APPENDING.set(this);
    }
    try {
      handler.onEvent(event, sequence, endOfBatch);
    } finally {
      APPENDING.set(null);
    }
  }

  /** Returns what the pump must wait for before it calls {@link #resume}, or null. */
  @Nullable CompletableFuture<?> awaited() {
    return awaited;
  }

  void resume() {
    failed |= !requireNonNull(finish).getAsBoolean();
    awaited = null;
    finish = null;
    held.forEach(RaftPools::runReportingFailure);
    held.clear();
  }

  private final class HeldCallback extends StableClosure {
    private final StableClosure callback;

    HeldCallback(StableClosure callback) {
      super(callback.getEntries());
      this.callback = callback;
    }

    @Override
    public void run(Status status) {
      if (awaited != null) {
        held.add(() -> run(status));
      } else {
        callback.run(failed ? new Status(RaftError.EIO, "the log has failed") : status);
      }
    }
  }
}
