package io.millrace.protocol.batch;

import io.millrace.common.ErrorCode;
import org.jspecify.annotations.Nullable;

/** A batch is corrupt, malformed or too large. {@link #code} tells which. */
public final class InvalidBatchException extends Exception {

  private static final long serialVersionUID = 1L;

  private final ErrorCode code;

  InvalidBatchException(ErrorCode code, String text) {
    this(code, text, null);
  }

  InvalidBatchException(ErrorCode code, String text, @Nullable Throwable cause) {
    super(text, cause);
    this.code = code;
  }

  public ErrorCode code() {
    return code;
  }
}
