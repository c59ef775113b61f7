package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;

/**
 * A request that ended for good. Its outcome covers all attempts: a refusal that follows an attempt
 * without an answer is UNKNOWN, though the refusal alone is not.
 */
public class RequestFailedException extends MillraceException {

  private static final long serialVersionUID = 1L;

  private final Outcome outcome;

  public RequestFailedException(ErrorCode code, String message, Outcome outcome, Throwable cause) {
    super(code, message, cause);
    this.outcome = outcome;
  }

  @Override
  public Outcome outcome() {
    return outcome;
  }
}
