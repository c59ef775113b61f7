package io.millrace.client.internal.engine;

import io.millrace.client.consumer.HandlerObserver.Measurement;
import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.Futures;
import java.util.concurrent.CompletionStage;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reports the course of a send or a handler's call to its {@link Measurement}. */
public final class Measurements {

  private static final Logger LOG = LoggerFactory.getLogger(Measurements.class);

  /** Starts some work and returns its stage. */
  public interface Operation<S, E extends Exception> {
    S start() throws E;
  }

  private Measurements() {}

  /** Returns the original stage. A derived one would wrap its exception and not cancel it. */
  public static <S extends CompletionStage<?>, E extends Exception> S measure(
      Measurement measurement, Operation<S, E> operation) throws E {
    Checks.notNull("the observer's measurement", measurement);
    S stage;
    try {
      stage = operation.start();
    } catch (Throwable e) {
      report(measurement::leaveThread);
      report(() -> measurement.end(e));
      throw e;
    }
    report(measurement::leaveThread);
    stage.whenComplete((value, failure) -> report(() -> measurement.end(Futures.unwrap(failure))));
    return stage;
  }

  private static void report(Runnable notification) {
    try {
      notification.run();
    } catch (RuntimeException e) {
      LOG.warn("An observer failed to record a call", e);
    }
  }
}
