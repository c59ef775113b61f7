package io.millrace.broker.limit;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;

/** A request would exceed a {@link Limit}. Nothing was stored. */
public final class LimitExceededException extends MillraceException {
  private static final long serialVersionUID = 1L;

  LimitExceededException(String text) {
    super(ErrorCode.LIMIT_EXCEEDED, text);
  }
}
