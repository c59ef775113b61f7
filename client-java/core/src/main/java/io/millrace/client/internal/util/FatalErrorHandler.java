package io.millrace.client.internal.util;

import io.millrace.client.errors.ClientClosedException;
import io.millrace.common.Outcome;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Consumer;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Receives every {@link Error} and unexpected exception from the client's threads. The client's
 * state may be inconsistent after one, so the first error closes the client and becomes the cause
 * of all later failures. The application's JVM keeps running. Thread-safe.
 */
public final class FatalErrorHandler {

  private static final Logger LOG = LoggerFactory.getLogger(FatalErrorHandler.class);

  private final AtomicReference<Throwable> cause = new AtomicReference<>();
  private final Consumer<Throwable> shutdown;

  /**
   * @param shutdown starts closing the client without blocking; called at most once
   */
  public FatalErrorHandler(Consumer<Throwable> shutdown) {
    this.shutdown = shutdown;
  }

  public void fatal(Throwable error) {
    if (cause.compareAndSet(null, error)) {
      shutdown.accept(error);
    }
    LOG.error("Closing the client after a fatal error: {}", describe(error), error);
  }

  public boolean hasFailed() {
    return cause.get() != null;
  }

  /** Runs a task and treats anything that it throws as fatal. */
  public void run(Runnable task) {
    try {
      task.run();
    } catch (RuntimeException | Error e) {
      fatal(e);
    }
  }

  /** Creates the error for an operation ended by a close, including the fatal error if any. */
  public ClientClosedException closedError(String message, Outcome outcome) {
    Throwable error = cause.get();
    String reason = error == null ? "" : " because of a fatal error: " + describe(error);
    return new ClientClosedException(message + reason, outcome, error);
  }

  /** Describes an error, with a remedy if a library failed to load. */
  public static String describe(Throwable error) {
    if (!(error instanceof LinkageError)) {
      return error.toString();
    }
    return "a library failed to load ("
        + (error.getCause() == null ? error : error.getCause())
        + "). Check the class path for missing or conflicting dependencies. The millrace-client"
        + " artifact contains private copies of Netty and protobuf and avoids such conflicts";
  }
}
