package io.millrace.jraft;

import com.alipay.sofa.jraft.Status;
import com.alipay.sofa.jraft.error.RaftError;
import com.alipay.sofa.jraft.storage.LogManager.StableClosure;
import com.alipay.sofa.jraft.storage.impl.LogManagerImpl;
import com.lmax.disruptor.EventHandler;
import java.lang.reflect.Field;
import java.util.ArrayList;
import java.util.List;

/**
 * Releases the threads that wait for a failed log.
 *
 * <p>Elections and votes block until the log manager reports its last entry. After a failed append,
 * JRaft 1.4.1 throws while handling that request and never completes it, so a shared thread would
 * be lost forever. This class fails such requests when the log manager shuts down, which is the
 * only time that JRaft accepts a failure. Confined to the {@link RingPump}.
 */
final class LogEventGuard<T> implements EventHandler<T> {

  static final Field CALLBACK = callbackField();

  private final EventHandler<T> handler;
  private final List<StableClosure> abandoned = new ArrayList<>();
  private boolean stopped;

  private LogEventGuard(EventHandler<T> handler) {
    this.handler = handler;
  }

  /** Wraps the handler of a log manager, and returns any other handler unchanged. */
  static <T> EventHandler<T> wrap(EventHandler<T> handler) {
    return handler.getClass().getName().startsWith(LogManagerImpl.class.getName())
        ? new DeferredAppends<>(new LogEventGuard<>(handler))
        : handler;
  }

  @Override
  public void onEvent(T event, long sequence, boolean endOfBatch) throws Exception {
    var callback = (StableClosure) CALLBACK.get(event);
    stopped |= callback == null; // Only the shutdown event has no callback.
    try {
      handler.onEvent(event, sequence, endOfBatch);
    } catch (RuntimeException e) {
      if (callback != null && callback.getEntries() == null) {
        abandoned.add(callback);
      }
      throw e;
    } finally {
      if (stopped) {
        abandoned.forEach(each -> each.run(new Status(RaftError.ESTOP, "the log has failed")));
        abandoned.clear();
      }
    }
  }

  private static Field callbackField() {
    try {
      Field field =
          Class.forName(LogManagerImpl.class.getName() + "$StableClosureEvent")
              .getDeclaredField("done");
      field.setAccessible(true);
      return field;
    } catch (ReflectiveOperationException e) {
      throw new IllegalStateException(
          "StableClosureEvent.done not found; JRaft 1.4.1 is required", e);
    }
  }
}
