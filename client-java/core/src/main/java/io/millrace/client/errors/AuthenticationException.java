package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;

/**
 * The login or the TLS handshake failed, for example because of a wrong password or an expired
 * certificate. The message names the cause. The operation is not retried, but a later one connects
 * again.
 */
public final class AuthenticationException extends RequestFailedException {

  private static final long serialVersionUID = 1L;

  public AuthenticationException(String message, Outcome outcome) {
    super(ErrorCode.UNAUTHENTICATED, message, outcome, null);
  }
}
