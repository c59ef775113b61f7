package io.millrace.common;

import java.util.Objects;
import org.jspecify.annotations.Nullable;

/**
 * The base class of Millrace errors. The message starts with the name of the {@link ErrorCode}.
 * Check {@link #outcome()} before repeating a write.
 */
public class MillraceException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  private final ErrorCode code;
  private final String text;

  public MillraceException(ErrorCode code, @Nullable String text) {
    this(code, text, null);
  }

  public MillraceException(ErrorCode code, @Nullable String text, @Nullable Throwable cause) {
    super(code + ": " + textOrAdvice(code, text), cause);
    this.code = code;
    this.text = textOrAdvice(code, text);
  }

  /** Returns the code and the text. */
  @Override
  public String getMessage() {
    return code + ": " + text;
  }

  public ErrorCode code() {
    return code;
  }

  /** Returns the message without the name of the error code. */
  public String text() {
    return text;
  }

  /** Returns whether the failed request may have taken effect. */
  public Outcome outcome() {
    return code.outcome();
  }

  /** Returns whether the same request can succeed later. */
  public boolean retriable() {
    return code.retriable();
  }

  private static String textOrAdvice(ErrorCode code, @Nullable String text) {
    Objects.requireNonNull(code, "code");
    return text == null || text.isBlank() ? code.advice() : text;
  }
}
