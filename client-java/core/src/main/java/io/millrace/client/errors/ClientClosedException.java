package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;
import org.jspecify.annotations.Nullable;

/**
 * The client, or a producer, consumer or reader created from it, is closed. If a fatal error closed
 * it, that error is the cause. The outcome is unknown if the request had already been sent.
 */
public final class ClientClosedException extends RequestFailedException {

  private static final long serialVersionUID = 1L;

  public ClientClosedException(String message, Outcome outcome) {
    this(message, outcome, null);
  }

  public ClientClosedException(String message, Outcome outcome, @Nullable Throwable cause) {
    super(ErrorCode.CLIENT_CLOSED, message, outcome, cause);
  }
}
