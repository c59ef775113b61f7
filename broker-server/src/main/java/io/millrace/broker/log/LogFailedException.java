package io.millrace.broker.log;

import java.io.IOException;

/**
 * A write or an fsync failed, now or before, and the log takes no more. Never retried: what the
 * failed call covered is unknown until the log has been opened again.
 */
public final class LogFailedException extends IOException {

  private static final long serialVersionUID = 1;

  private final transient RecoveryPoint lastSynced;

  LogFailedException(String message, Throwable cause) {
    this(message, cause, null);
  }

  LogFailedException(String message, Throwable cause, RecoveryPoint lastSynced) {
    super(message, cause);
    this.lastSynced = lastSynced;
  }

  /**
   * Of a log that could not be opened because the fsync of what was found failed: what is surely on
   * disk; else null.
   */
  public RecoveryPoint lastSynced() {
    return lastSynced;
  }
}
