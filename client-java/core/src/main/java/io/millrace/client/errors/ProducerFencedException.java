package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;

/**
 * A newer producer has taken over the transactional id, so this one can only be closed. Do not
 * create another with the same id, because that would fence the successor in turn.
 *
 * <p>{@link #outcome} is UNKNOWN if the transaction may have committed before the takeover.
 */
public final class ProducerFencedException extends RequestFailedException {

  private static final long serialVersionUID = 1L;

  public ProducerFencedException(String transactionalId, Outcome outcome, Throwable cause) {
    super(
        ErrorCode.PRODUCER_FENCED,
        "a newer producer has taken over the transactional id '%s'; close this one"
            .formatted(transactionalId),
        outcome,
        cause);
  }
}
