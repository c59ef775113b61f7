package io.millrace.protocol.frame;

import com.google.protobuf.Message;
import io.millrace.common.ErrorCode;
import io.millrace.common.MillraceException;
import io.millrace.protocol.message.BareResponse;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.ResponseContext;
import java.util.concurrent.CompletionException;
import org.jspecify.annotations.Nullable;

/** Converts between the public error types and their wire form. */
public final class Errors {

  /** A text may quote the request, and a response can have a text for each of 2,000 partitions. */
  private static final int MAX_TEXT_CHARS = 2000;

  private Errors() {}

  /** Returns the wire form of an error. The text should give the value, limit and remedy. */
  public static ErrorInfo info(ErrorCode code, @Nullable String text) {
    String shown = text == null ? "" : text;
    if (shown.length() > MAX_TEXT_CHARS) {
      int half = MAX_TEXT_CHARS / 2; // The remedy is at the end.
      shown = shown.substring(0, half) + " ... " + shown.substring(shown.length() - half);
    }
    return ErrorInfo.newBuilder().setCode(code.number()).setText(shown).build();
  }

  /**
   * Returns the wire form of a failure, which a future may have wrapped.
   *
   * @throws CompletionException if the failure is a bug, that is, not a {@link MillraceException}
   */
  public static ErrorInfo info(Throwable failure) {
    Throwable cause = failure instanceof CompletionException ? failure.getCause() : failure;
    if (cause instanceof MillraceException error) {
      return info(error.code(), error.text());
    }
    throw new CompletionException(cause);
  }

  /** Returns the exception for a received error. */
  public static MillraceException exception(ErrorInfo error) {
    return new MillraceException(ErrorCode.of(error.getCode()), error.getText());
  }

  /** Throws the exception for an error, unless its code is 0. */
  public static void check(ErrorInfo error) {
    if (error.getCode() != 0) {
      throw exception(error);
    }
  }

  /** Returns the error in a response's context, which is its first field. Its code may be 0. */
  public static ErrorInfo of(Message response) {
    var context = response.getDescriptorForType().findFieldByNumber(1);
    return ((ResponseContext) response.getField(context)).getError();
  }

  /** Returns a response that contains only an error. It parses as the response to any request. */
  public static BareResponse response(ErrorInfo error) {
    return BareResponse.newBuilder()
        .setContext(ResponseContext.newBuilder().setError(error))
        .build();
  }
}
