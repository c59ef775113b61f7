package io.millrace.broker.common;

import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/**
 * A request or a metadata command is invalid, or conflicts with the current state.
 *
 * <p>Every failure that a broker reports to a client is a {@link MillraceException}, and listeners
 * translate only that type. This subclass has no stack trace, so that rejecting a flood is cheap.
 */
public final class RejectedException extends MillraceException {

  private static final long serialVersionUID = 1L;

  /** Creates a rejection. If there are arguments, the text is their format string. */
  public RejectedException(ErrorCode code, String text, @Nullable Object... args) {
    super(code, args.length == 0 ? text : String.format(Locale.ROOT, text, args));
  }

  /** Creates a rejection that has no more specific error code. */
  public RejectedException(String text, @Nullable Object... args) {
    this(ErrorCode.REJECTED, text, args);
  }

  public static RejectedException unknownTopic(String name) {
    return new RejectedException(
        ErrorCode.UNKNOWN_TOPIC, "there is no topic %s; see `topic list`", name);
  }

  @Override
  public Throwable fillInStackTrace() {
    return this;
  }
}
