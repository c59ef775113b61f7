package io.millrace.broker.partition;

import io.millrace.protocol.message.ProduceResult;
import java.util.ArrayList;
import java.util.List;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Answers that are decided under a lock and given when no lock is held.
 *
 * <p>Threads: one.
 */
final class Callbacks {

  private static final Logger LOG = LoggerFactory.getLogger(Callbacks.class);

  private record Callback<T>(Consumer<T> done, T result) {
    void run() {
      Callbacks.run(done, result);
    }
  }

  /** Takes none either. */
  static final Callbacks NONE = new Callbacks(List.of());

  private final List<Callback<?>> callbacks;

  Callbacks() {
    this(new ArrayList<>(2));
  }

  private Callbacks(List<Callback<?>> callbacks) {
    this.callbacks = callbacks;
  }

  <T> void add(Consumer<T> done, T result) {
    if (done != null) {
      callbacks.add(new Callback<>(done, result));
    }
  }

  void addAll(List<Consumer<ProduceResult>> waiting, ProduceResult result) {
    waiting.forEach(done -> add(done, result));
  }

  void addAll(Callbacks others) {
    callbacks.addAll(others.callbacks);
  }

  boolean isEmpty() {
    return callbacks.isEmpty();
  }

  void run() {
    callbacks.forEach(Callback::run);
  }

  /**
   * Gives one answer. A receiver that throws must not take the others, or the replica on whose
   * thread this runs, with it.
   */
  static <T> void run(Consumer<T> done, T result) {
    try {
      done.accept(result);
    } catch (RuntimeException e) {
      LOG.error("Could not hand over the result of a request", e);
    }
  }
}
