package io.millrace.broker.log;

import java.io.IOException;
import org.jspecify.annotations.Nullable;

/** This or an earlier write or fsync failed. The log is read-only until it is reopened. */
public final class LogFailedException extends IOException {

  private static final long serialVersionUID = 1;

  private final transient @Nullable RecoveryPoint lastSynced;

  LogFailedException(@Nullable String message, Throwable cause) {
    this(message, cause, null);
  }

  LogFailedException(
      @Nullable String message, Throwable cause, @Nullable RecoveryPoint lastSynced) {
    super(message, cause);
    this.lastSynced = lastSynced;
  }

  /** Returns the recovery point if the fsync failed while opening the log, otherwise null. */
  public @Nullable RecoveryPoint lastSynced() {
    return lastSynced;
  }
}
