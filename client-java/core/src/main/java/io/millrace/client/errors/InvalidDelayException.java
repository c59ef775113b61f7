package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;

/** A delay, time to live or lease extension is out of range. Nothing was changed. */
public final class InvalidDelayException extends MillraceException {

  private static final long serialVersionUID = 1L;

  public InvalidDelayException(String message) {
    super(ErrorCode.INVALID_DELAY, message);
  }
}
