package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;

/**
 * The producer's buffer is full and the record was not accepted. {@code send} fails with this after
 * waiting for {@code maxBlock}, and {@code trySend} at once.
 */
public final class BufferFullException extends MillraceException {

  private static final long serialVersionUID = 1L;

  public BufferFullException(String message) {
    super(ErrorCode.BUFFER_FULL, message);
  }
}
