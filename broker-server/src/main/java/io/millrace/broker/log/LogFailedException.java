package io.millrace.broker.log;

import java.io.IOException;

/** This or an earlier write or fsync failed. The log is read-only until it is reopened. */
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

  /** Returns the recovery point if the fsync failed while opening the log, otherwise null. */
  public RecoveryPoint lastSynced() {
    return lastSynced;
  }
}
