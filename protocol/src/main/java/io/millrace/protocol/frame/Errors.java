package io.millrace.protocol.frame;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.ResponseContext;

/** Converts between the public error types and their wire form. */
public final class Errors {

  private Errors() {}

  /** Returns the wire form of an error. The text should give the value, limit and remedy. */
  public static ErrorInfo info(ErrorCode code, String text) {
    return ErrorInfo.newBuilder().setCode(code.number()).setText(text == null ? "" : text).build();
  }

  /** Returns the exception for a received error. */
  public static MillraceException exception(ErrorInfo error) {
    return new MillraceException(ErrorCode.of(error.getCode()), error.getText());
  }

  /** Returns a response that contains only an error. It parses as the response to any request. */
  public static BareResponse response(ErrorInfo error) {
    return BareResponse.newBuilder()
        .setContext(ResponseContext.newBuilder().setError(error))
        .build();
  }
}
