package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;

/**
 * The producer's memory is used up; the record was not taken. Send it again later, or use {@code
 * sendBlocking}.
 */
public final class BufferFullException extends MillraceException {

  private static final long serialVersionUID = 1L;

  public BufferFullException(String message) {
    super(ErrorCode.BUFFER_FULL, message);
  }
}
