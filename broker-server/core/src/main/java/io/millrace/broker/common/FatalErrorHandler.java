package io.millrace.broker.common;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Stops a broker after an {@link Error} or a broken invariant.
 *
 * <p>An {@code Error} can interrupt any update halfway, so the broker does not try to recover. It
 * stops as if it had crashed, and the other replicas take over. {@code -XX:+ExitOnOutOfMemoryError}
 * is not enough: it covers neither direct memory nor thread creation (JDK-8318058, JDK-8155004).
 *
 * <p>This is the uncaught exception handler of every thread from {@link BrokerExecutors}, so most
 * code simply lets errors propagate. Two things keep an error from getting that far:
 *
 * <ul>
 *   <li>JRaft and Netty catch it, log it and continue. The log passes it to {@link #reportLogged}.
 *   <li>A future stores it. So a chain of futures that nobody waits for ends in {@link #watch} or
 *       {@link #reportIfError(Object, Throwable)}.
 * </ul>
 *
 * <p>Thread-safe.
 */
public final class FatalErrorHandler implements Thread.UncaughtExceptionHandler {

  private static final Logger LOG = LoggerFactory.getLogger(FatalErrorHandler.class);

  private static final int MAX_CAUSE_DEPTH = 16;

  private final Consumer<String> stopAction;
  private final AtomicBoolean triggered = new AtomicBoolean();

  /**
   * Creates a handler.
   *
   * @param stopAction halts the process, or kills an embedded broker. It is called at most once, on
   *     the failing thread, with a one-line reason.
   */
  public FatalErrorHandler(Consumer<String> stopAction) {
    this.stopAction = stopAction;
  }

  /** Reports a broken invariant. This method returns if the broker is embedded. */
  public void fatal(String reason) {
    uncaughtException(Thread.currentThread(), new BrokenInvariant(reason));
  }

  @Override
  public void uncaughtException(Thread thread, Throwable failure) {
    String reason = "Fatal error";
    try {
      reason = describe(thread, failure);
      LOG.error("Stopping the broker: {}", reason, failure);
    } finally {
      // Logging can fail when memory is exhausted.
      if (triggered.compareAndSet(false, true)) {
        stopAction.accept(reason);
      }
    }
  }

  /**
   * Passes an {@code Error} that a future or Netty has captured to the current thread's uncaught
   * exception handler. Call this in {@code whenComplete}, {@code exceptionally} and {@code
   * exceptionCaught}. Does nothing unless the failure or one of its causes is an {@code Error}.
   *
   * @param failure the captured failure, or null
   */
  public static void reportIfError(@Nullable Throwable failure) {
    Throwable cause = failure;
    for (int depth = 0; cause != null && depth < MAX_CAUSE_DEPTH; depth++) {
      if (cause instanceof Error) {
        Thread thread = Thread.currentThread();
        thread.getUncaughtExceptionHandler().uncaughtException(thread, cause);
        return;
      }
      if (cause instanceof MillraceException e && e.code() == ErrorCode.UNSUPPORTED_COMPRESSION) {
        return; // The cause is the LinkageError of an optional codec, which interrupted nothing.
      }
      cause = cause.getCause();
    }
  }

  /** The same, as an argument for {@code whenComplete}. The result is ignored. */
  public static void reportIfError(@Nullable Object result, @Nullable Throwable failure) {
    reportIfError(failure);
  }

  /**
   * Stops the current thread's broker if a failure that is being logged is an {@code Error}. Does
   * nothing on a thread of an application that embeds the broker.
   *
   * @param logger the name of the logger, by which this class ignores its own messages
   */
  public static void reportLogged(String logger, Throwable failure) {
    boolean ownedByBroker =
        Thread.currentThread().getUncaughtExceptionHandler() instanceof FatalErrorHandler
            || Thread.getDefaultUncaughtExceptionHandler() instanceof FatalErrorHandler;
    if (ownedByBroker && !logger.equals(FatalErrorHandler.class.getName())) {
      reportIfError(failure);
    }
  }

  /** Reports the failure of a future whose result is otherwise ignored. */
  public static void watch(CompletableFuture<?> future) {
    future.exceptionally(
        failure -> {
          taskFailed(failure);
          return null;
        });
  }

  /** Treats an {@code Error} as fatal, and logs an exception. */
  public static void taskFailed(Throwable failure) {
    reportIfError(failure);
    if (!(failure instanceof Error)) {
      LOG.error("Unexpected exception in a background task", failure);
    }
  }

  /** Returns the error for the failure of a future. A bug is reported, and becomes SERVER_ERROR. */
  public static ErrorInfo toError(Throwable failure) {
    try {
      return Errors.info(failure);
    } catch (CompletionException bug) {
      taskFailed(bug);
      return Errors.info(ErrorCode.SERVER_ERROR, String.valueOf(bug.getCause()));
    }
  }

  private static String describe(Thread thread, Throwable failure) {
    if (failure instanceof BrokenInvariant) {
      return String.valueOf(failure.getMessage());
    }
    String description = failure + " in thread " + thread.getName();
    if (failure.getCause() != null) {
      description += ", caused by " + failure.getCause();
    }
    if (failure instanceof LinkageError) {
      return description
          + ". A library failed to load. Check the classpath for missing or conflicting jars."
          + " Native libraries also need a java.io.tmpdir that is writable and not mounted noexec";
    }
    if (failure instanceof OutOfMemoryError) {
      return description + ". Check -Xmx, -XX:MaxDirectMemorySize and the system's thread limit";
    }
    return description;
  }

  /** Captures the stack trace of a call to {@link #fatal}. */
  private static final class BrokenInvariant extends RuntimeException {
    private static final long serialVersionUID = 1L;

    BrokenInvariant(String reason) {
      super(reason);
    }
  }
}
