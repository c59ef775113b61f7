package io.millrace.kafka.protocol;

import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.ApiError;

/**
 * Creates the errors that responses carry, with messages that always fit.
 *
 * <p>A message quotes the value that was rejected. A string in Kafka's protocol has at most 32,767
 * bytes, so a message that quoted a name of that length in full could not be encoded. The client
 * would lose its connection and never learn why.
 */
public final class ApiErrors {

  /** How much of a long message is kept at each end. The remedy is usually at the far one. */
  private static final int KEPT_CHARS = 1000;

  private ApiErrors() {}

  /** Returns the error for one of Kafka's exceptions. */
  public static ApiError of(Throwable failure) {
    ApiError error = ApiError.fromThrowable(failure);
    return of(error.error(), error.message());
  }

  /** Returns the error with this message, which may be null. A long one loses its middle. */
  public static ApiError of(Errors error, String message) {
    if (message == null || message.length() <= 2 * KEPT_CHARS) {
      return new ApiError(error, message);
    }
    String end = message.substring(message.length() - KEPT_CHARS);
    return new ApiError(error, message.substring(0, KEPT_CHARS) + "..." + end);
  }
}
