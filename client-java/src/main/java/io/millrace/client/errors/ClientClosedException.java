package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;

/** The client, producer or reader was closed. UNKNOWN when the record or request had been sent. */
public final class ClientClosedException extends RequestFailedException {

  private static final long serialVersionUID = 1L;

  public ClientClosedException(String message, Outcome outcome) {
    super(ErrorCode.CLIENT_CLOSED, message, outcome, null);
  }
}
