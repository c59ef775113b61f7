package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;

/**
 * A queue record was settled or extended after its lease had ended. Another consumer may be
 * processing it. The outcome is unknown only if an earlier attempt of the same call got no
 * response.
 */
public final class LeaseLostException extends RequestFailedException {

  private static final long serialVersionUID = 1L;

  public LeaseLostException(String message, Outcome outcome) {
    super(ErrorCode.LEASE_LOST, message, outcome, null);
  }
}
