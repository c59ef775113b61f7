package io.millrace.broker.partition.state;

import org.jspecify.annotations.Nullable;

/** A log entry that this broker cannot apply. Skipping it would make the replicas diverge. */
public final class UnknownControlEntryException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  UnknownControlEntryException(String message, @Nullable Throwable cause) {
    super(message, cause);
  }

  /** Reports an entry that is well formed, but that only a newer version can apply. */
  static UnknownControlEntryException fromNewerVersion(String text, Object... args) {
    return new UnknownControlEntryException(text.formatted(args) + "; upgrade this broker", null);
  }
}
