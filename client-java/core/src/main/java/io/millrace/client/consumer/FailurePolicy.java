package io.millrace.client.consumer;

import io.millrace.client.internal.util.Checks;
import io.millrace.client.internal.util.ConfigProperties;
import java.time.Duration;
import java.util.Properties;
import java.util.function.Function;
import org.jspecify.annotations.Nullable;

/**
 * Determines what happens to a record that could not be processed or deserialized.
 *
 * <ol>
 *   <li>The record is retried in place with exponential backoff. Later records with the same key
 *       wait, but no worker is blocked.
 *   <li>The final {@link Action} is taken. A {@link FailureKind#PERMANENT} failure skips to this
 *       step.
 * </ol>
 *
 * <pre>{@code
 * FailurePolicy policy =
 *     FailurePolicy.builder()
 *         .maxAttempts(5)
 *         .backoff(Duration.ofMillis(200), Duration.ofSeconds(10))
 *         .build();
 * }</pre>
 *
 * <p>While most new records fail, failed retries are limited to ten a second, so the attempts take
 * longer. See {@link FailureKind} for the failures that use no attempt.
 *
 * <p>A dead-lettered record is committed only after its copy is acknowledged, so it can be
 * duplicated but not lost. The copy has the original key, value and headers, plus {@link
 * FailureHeaders}. The {@link Builder} documents each setting.
 */
public record FailurePolicy(
    Function<Throwable, @Nullable FailureKind> classifier,
    int maxAttempts,
    Duration initialBackoff,
    Duration maxBackoff,
    Action finalAction) {

  /** The action taken when a record has no attempts left. */
  public enum Action {
    /** Writes the record to the dead-letter topic and continues with the key's next record. */
    DEAD_LETTER,
    /**
     * Stops the member with an error. The record stays uncommitted, so no later record with its key
     * is processed. Other records since the last commit are redelivered as well.
     */
    STOP,
    /** Logs and discards the record. */
    DROP
  }

  /** Throws {@link IllegalArgumentException} if a setting is out of range. */
  public FailurePolicy {
    Checks.notNull("classifier", classifier);
    Checks.atLeast("maxAttempts", maxAttempts, 1);
    Checks.between("initial backoff", initialBackoff, Duration.ZERO, Duration.ofHours(1));
    Checks.between("max backoff", maxBackoff, initialBackoff, Duration.ofHours(1));
    Checks.notNull("finalAction", finalAction);
  }

  /** Returns a builder whose defaults retry in place and then write a dead letter. */
  public static Builder builder() {
    return new Builder();
  }

  /**
   * Reads the keys {@code failure.max.attempts}, {@code failure.final.action}, {@code
   * failure.backoff.ms} and {@code failure.backoff.max.ms}. If only one end of the backoff is set,
   * the default of the other end moves as far as necessary.
   */
  public static Builder builder(Properties properties) {
    Builder builder = builder();
    ConfigProperties source =
        new ConfigProperties(properties)
            .integer("failure.max.attempts", builder::maxAttempts)
            .enumValue("failure.final.action", Action.class, builder::finalAction)
            .millis("failure.backoff.ms", initial -> builder.initialBackoff = initial)
            .millis("failure.backoff.max.ms", max -> builder.maxBackoff = max);
    boolean crossed = builder.initialBackoff.compareTo(builder.maxBackoff) > 0;
    if (crossed && !source.has("failure.backoff.max.ms")) {
      builder.maxBackoff = builder.initialBackoff;
    } else if (crossed && !source.has("failure.backoff.ms")) {
      builder.initialBackoff = builder.maxBackoff;
    }
    return builder;
  }

  /** Builds a {@link FailurePolicy}. Not thread-safe. */
  public static final class Builder {
    private Function<Throwable, @Nullable FailureKind> classifier = FailureKind::of;
    private int maxAttempts = 16;
    private Duration initialBackoff = Duration.ofMillis(100);
    private Duration maxBackoff = Duration.ofSeconds(5);
    private Action finalAction = Action.DEAD_LETTER;

    private Builder() {}

    /**
     * Sets the function that classifies exceptions. If it throws or returns null, the failure is
     * {@link FailureKind#UNKNOWN}. Default: {@link FailureKind#of}.
     */
    public Builder classifier(Function<Throwable, @Nullable FailureKind> classifier) {
      this.classifier = classifier;
      return this;
    }

    /**
     * Sets the number of attempts in place, including the first. Default: 16, which take about 50
     * seconds and so outlast the restart of a database.
     */
    public Builder maxAttempts(int maxAttempts) {
      this.maxAttempts = maxAttempts;
      return this;
    }

    /**
     * Sets the delay between attempts in place. It doubles from {@code initial} to {@code max},
     * with 20% jitter. Default: 100 ms to 5 s.
     */
    public Builder backoff(Duration initial, Duration max) {
      this.initialBackoff = initial;
      this.maxBackoff = max;
      return this;
    }

    /** Sets the action taken after the last attempt. Default: {@link Action#DEAD_LETTER}. */
    public Builder finalAction(Action finalAction) {
      this.finalAction = finalAction;
      return this;
    }

    /** Throws {@link IllegalArgumentException} if a setting is out of range. */
    public FailurePolicy build() {
      return new FailurePolicy(classifier, maxAttempts, initialBackoff, maxBackoff, finalAction);
    }
  }
}
