package io.millrace.broker.api;

import io.millrace.common.ErrorCode;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/** Thrown by a handler to respond with an error. It has no stack trace, so it is cheap. */
public final class RequestRejectedException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  private final ErrorCode code;

  /** Creates an exception. If there are arguments, the text is their format string. */
  public RequestRejectedException(ErrorCode code, String text, @Nullable Object... args) {
    super(args.length == 0 ? text : String.format(Locale.ROOT, text, args), null, false, false);
    this.code = code;
  }

  public ErrorCode code() {
    return code;
  }
}
