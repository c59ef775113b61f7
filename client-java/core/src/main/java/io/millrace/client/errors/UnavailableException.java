package io.millrace.client.errors;

import java.time.Duration;
import java.util.Objects;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * Thrown by a handler or a serde if something that every record needs is down or overloaded, such
 * as a database or an API with a rate limit. The whole consumer pauses with a backoff, and then
 * makes one call to see whether it can continue. The records use no attempt, however long that
 * takes, and a batch is not split.
 *
 * <p>If only some records are affected, such as those of one customer, throw {@link
 * PostponedException} instead. That does not pause the others, and has no time limit. A record that
 * keeps throwing this exception while others succeed, and no further ones are affected, ends as an
 * ordinary failure.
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
   * Returns the least time for which the consumer pauses, as in HTTP's {@code Retry-After}. A
   * negative time counts as zero, and the pause is at most one hour.
   */
  public Optional<Duration> retryAfter() {
    return Optional.ofNullable(retryAfter);
  }
}
