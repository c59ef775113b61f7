package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;

/**
 * A topic or queue was not created because its name is in use. The code is TOPIC_EXISTS or
 * QUEUE_EXISTS. To accept an existing one, declare it instead of creating it.
 */
public final class AlreadyExistsException extends RequestFailedException {

  private static final long serialVersionUID = 1L;

  public AlreadyExistsException(ErrorCode code, String message, Outcome outcome) {
    super(code, message, outcome, null);
  }
}
