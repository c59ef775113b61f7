package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;

/** The user lacks the ACL that the message names. The operation is not retried. */
public final class AuthorizationException extends RequestFailedException {

  private static final long serialVersionUID = 1L;

  public AuthorizationException(String message, Outcome outcome) {
    super(ErrorCode.NOT_AUTHORIZED, message, outcome, null);
  }
}
