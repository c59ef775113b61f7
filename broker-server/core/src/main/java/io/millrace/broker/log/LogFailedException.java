package io.millrace.broker.log;

import java.io.IOException;
import org.jspecify.annotations.Nullable;

/** This or an earlier write or fsync failed. The log is read-only until it is reopened. */
public final class LogFailedException extends IOException {

  private static final long serialVersionUID = 1;

  private final transient @Nullable RecoveryPoint lastSynced;
  private final long lastTerm;
  private final long lastIndex;

  LogFailedException(@Nullable String message, Throwable cause) {
    this(message, cause, null, 0, 0);
  }

  LogFailedException(
      @Nullable String message,
      Throwable cause,
      @Nullable RecoveryPoint lastSynced,
      long lastTerm,
      long lastIndex) {
    super(message, cause);
    this.lastSynced = lastSynced;
    this.lastTerm = lastTerm;
    this.lastIndex = lastIndex;
  }

  /** Returns the term of {@link #lastIndex}, or 0 if the log is empty. */
  public long lastTerm() {
    return lastTerm;
  }

  /** Returns where the log ended if the fsync failed while opening it, otherwise 0. */
  public long lastIndex() {
    return lastIndex;
  }

  /** Returns the recovery point if the fsync failed while opening the log, otherwise null. */
  public @Nullable RecoveryPoint lastSynced() {
    return lastSynced;
  }
}
