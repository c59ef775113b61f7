package io.millrace.client.errors;

import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Thrown by a handler or a serde if something that the record needs is down or overloaded, such as
 * a database or an API with a rate limit. The record is retried with a backoff and uses no attempt,
 * however long that takes. Records of other keys go on, unless the exception has a {@link
 * #retryAfter}.
 *
 * <p>Such retries may fail ten times a second. After 1,000 of these failures in a row, first
 * attempts share that limit until a call ends otherwise.
 */
public class UnavailableException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  private final @Nullable Duration retryAfter;

  public UnavailableException(@Nullable String message) {
    this(message, null, null);
  }

  public UnavailableException(@Nullable String message, @Nullable Throwable cause) {
    this(message, cause, null);
  }

  /** Creates an exception with a {@linkplain #retryAfter minimum pause}. */
  public UnavailableException(@Nullable String message, Duration retryAfter) {
    this(message, null, Objects.requireNonNull(retryAfter, "retryAfter"));
  }

  /** Creates an exception with a cause and a {@linkplain #retryAfter minimum pause}. */
  public UnavailableException(
      @Nullable String message, @Nullable Throwable cause, @Nullable Duration retryAfter) {
    super(message, cause);
    this.retryAfter = retryAfter;
  }

  /**
   * Returns the least time for which the whole consumer pauses, as in HTTP's {@code Retry-After}. A
   * negative time counts as zero, and the pause is at most one hour.
   */
  public Optional<Duration> retryAfter() {
    return Optional.ofNullable(retryAfter);
  }
}
