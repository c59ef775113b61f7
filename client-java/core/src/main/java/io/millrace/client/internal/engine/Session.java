package io.millrace.client.internal.engine;

import io.millrace.client.errors.ClientClosedException;
import io.millrace.client.internal.util.SessionLock;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import java.util.concurrent.CompletionStage;

/** A consumer's membership in a group or its leases in a queue, as far as a close needs them. */
public interface Session {

  SessionLock lock();

  /** Stops receiving, and gives back the records that have not started. Requires the lock. */
  void beginClose();

  /** Stores the last outcomes and gives up all other records. Called without the lock. */
  void drain(long timeoutMillis);

  /** Drains, and waits for the last requests. Called without the lock. */
  void finishClose(long timeoutMillis);

  /** Stops the consumer permanently and reports the cause. Requires the lock. */
  void fail(Throwable cause);

  /** Throws the cause of a failure, if there is one. Requires the lock. */
  void checkNotFailed();

  /** Completes after a failure, and possibly after a close. */
  CompletionStage<Void> whenStopped();

  /** Returns the error that the application sees after a session has failed with this cause. */
  static MillraceException errorOf(Throwable cause) {
    return cause instanceof MillraceException error
        ? error
        : new ClientClosedException(
            "the consumer stopped after a fatal error: " + cause, Outcome.NOT_DONE, cause);
  }
}
