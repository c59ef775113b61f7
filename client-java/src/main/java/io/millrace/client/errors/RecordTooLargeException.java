package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;

/** A record is over the topic's limit, or over what a batch can hold. Nothing was sent. */
public final class RecordTooLargeException extends MillraceException {

  private static final long serialVersionUID = 1L;

  public RecordTooLargeException(String message) {
    super(ErrorCode.RECORD_TOO_LARGE, message);
  }
}
