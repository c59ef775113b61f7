package io.millrace.broker.partition.common;

import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Collects callbacks under a lock, so that they can run after it is released. Not thread-safe. */
public final class Callbacks {

  private static final Logger LOG = LoggerFactory.getLogger(Callbacks.class);

  private final List<Runnable> callbacks = new ArrayList<>();

  public <T> void add(Consumer<T> callback, T result) {
    callbacks.add(() -> run(callback, result));
  }

  public void run() {
    callbacks.forEach(Runnable::run);
  }

  /** Runs one callback. Its exception must not affect other requests or stop the replica. */
  public static <T> void run(Consumer<T> callback, T result) {
    try {
      callback.accept(result);
    } catch (RuntimeException e) {
      LOG.error("Failed to deliver the result of a request", e);
    }
  }
}
