package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;

/**
 * A record was not acknowledged within the delivery timeout.
 *
 * <p>With the code NOT_SENT_IN_TIME, it was not stored and can be sent again. With
 * DELIVERY_TIMEOUT, the outcome is unknown: it is stored at most once, and never after a later
 * record of the same producer and partition.
 */
public final class DeliveryTimeoutException extends MillraceException {

  private static final long serialVersionUID = 1L;

  public DeliveryTimeoutException(boolean maybeStored, String message) {
    super(maybeStored ? ErrorCode.DELIVERY_TIMEOUT : ErrorCode.NOT_SENT_IN_TIME, message);
  }
}
