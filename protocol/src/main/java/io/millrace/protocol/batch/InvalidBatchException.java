package io.millrace.protocol.batch;

import io.millrace.common.ErrorCode;
import org.jspecify.annotations.Nullable;

/** A batch is corrupt, malformed or too large. {@link #code} tells which. */
public final class InvalidBatchException extends Exception {

  private static final long serialVersionUID = 1L;

  /** The value of {@link #nextOffset()} when the header cannot be trusted. */
  public static final long UNKNOWN_OFFSET = -1;

  private final ErrorCode code;
  private final long nextOffset;

  InvalidBatchException(ErrorCode code, String text) {
    this(code, text, UNKNOWN_OFFSET, null);
  }

  InvalidBatchException(ErrorCode code, String text, long nextOffset, @Nullable Throwable cause) {
    super(text, cause);
    this.code = code;
    this.nextOffset = nextOffset;
  }

  public ErrorCode code() {
    return code;
  }

  /** Returns the offset at which a reader can continue after skipping this batch. */
  public long nextOffset() {
    return nextOffset;
  }
}
