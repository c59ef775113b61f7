package io.millrace.broker.limit;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;

/** A request would exceed a {@link Limit}. Nothing was stored. */
public final class LimitExceededException extends MillraceException {
  private static final long serialVersionUID = 1L;

  private final String text;

  LimitExceededException(String text) {
    super(ErrorCode.LIMIT_EXCEEDED, text);
    this.text = text;
  }

  /** Returns the value, the limit and the remedy, without the name of the error code. */
  public String text() {
    return text;
  }
}
