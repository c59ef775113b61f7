package io.millrace.broker.api;

import io.millrace.common.ErrorCode;

/** A request that breaks a rule, with the error to answer. Cheap: it has no stack trace. */
public final class RequestRejectedException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  private final ErrorCode code;

  public RequestRejectedException(ErrorCode code, String text) {
    super(text, null, false, false);
    this.code = code;
  }

  public ErrorCode code() {
    return code;
  }
}
