package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;

/** A setting or argument that cannot work; the text names the value, the limit and what to do. */
public final class InvalidArgumentException extends MillraceException {

  private static final long serialVersionUID = 1L;

  public InvalidArgumentException(String message) {
    super(ErrorCode.INVALID_ARGUMENT, message);
  }
}
