package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;

/** A record exceeds the topic's size limit or the producer's buffer. It was not stored. */
public final class RecordTooLargeException extends MillraceException {

  private static final long serialVersionUID = 1L;

  public RecordTooLargeException(String message) {
    super(ErrorCode.RECORD_TOO_LARGE, message);
  }
}
