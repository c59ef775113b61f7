package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.common.Outcome;
import org.jspecify.annotations.Nullable;

/**
 * A request failed and will not be retried. The outcome covers all attempts: a rejection that
 * follows a timed-out attempt has an unknown outcome.
 */
public class RequestFailedException extends MillraceException {

  private static final long serialVersionUID = 1L;

  private final Outcome outcome;

  public RequestFailedException(
      ErrorCode code, String message, Outcome outcome, @Nullable Throwable cause) {
    super(code, message, cause);
    this.outcome = outcome;
  }

  @Override
  public Outcome outcome() {
    return outcome;
  }
}
