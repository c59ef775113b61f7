package io.millrace.client.internal.engine;

import io.millrace.client.consumer.ConsumerRecord;
import io.millrace.client.consumer.FailureHeaders;
import io.millrace.client.consumer.FailureKind;
import io.millrace.client.errors.UnavailableException;
import java.time.Duration;
import java.util.List;
import java.util.Objects;
import java.util.function.Function;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/** What a serde or a handler has thrown for one record, and whether a retry can help. */
public record Failure(Throwable cause, FailureKind kind) {

  private static final int MAX_CAUSES = 16;
  private static final Duration MAX_PAUSE = Duration.ofHours(1);
  private static final List<String> TRACE_HEADERS = List.of("traceparent", "b3", "X-B3-TraceId");
  private static final Pattern TRACE_ID = Pattern.compile("[0-9a-f]{16,32}");

  /**
   * Runs the application's classifier, so the caller must hold no lock. The kind is {@link
   * FailureKind#UNKNOWN} if the classifier throws or returns null.
   */
  public static Failure classify(
      Throwable cause, Function<Throwable, @Nullable FailureKind> classifier) {

    try {
      return new Failure(
          cause, Objects.requireNonNullElse(classifier.apply(cause), FailureKind.UNKNOWN));
    } catch (RuntimeException e) {
      // The classifier may have rethrown its argument.
      if (e != cause) {
        cause.addSuppressed(e);
      }
      return new Failure(cause, FailureKind.UNKNOWN);
    }
  }

  /**
   * Returns whether the consumer must stop. A stack overflow is the exception among errors: one
   * deeply nested record causes it, and it affects no other thread.
   */
  public static boolean isFatal(Throwable cause) {
    return cause instanceof Error && !(cause instanceof StackOverflowError);
  }

  /** Returns the least pause that an {@link UnavailableException} among the causes asks for. */
  long retryAfterNanos() {
    return Stream.iterate(cause, Objects::nonNull, Throwable::getCause)
        .limit(MAX_CAUSES)
        .flatMap(
            each ->
                each instanceof UnavailableException e ? e.retryAfter().stream() : Stream.empty())
        .filter(wait -> !wait.isNegative())
        .mapToLong(wait -> (wait.compareTo(MAX_PAUSE) < 0 ? wait : MAX_PAUSE).toNanos())
        .findFirst()
        .orElse(0);
  }

  /** Returns the class and the message of the cause. */
  public String reason() {
    return FailureHeaders.reasonOf(cause);
  }

  /** Describes this failure for a consumer's status, with the remedy if there is one. */
  public String status() {
    return kind == FailureKind.UNKNOWN
        ? "fix the cause, or throw PermanentFailureException if a retry cannot help; last failure: "
            + reason()
        : "waiting because of " + reason();
  }

  /** Names a record in a log message, with the trace id of its W3C or B3 header. */
  public static String describe(ConsumerRecord<?, ?> record) {
    String position = "offset " + record.offset() + " of " + record.topicPartition();
    for (String name : TRACE_HEADERS) {
      Matcher id = TRACE_ID.matcher(Objects.requireNonNullElse(record.header(name), ""));
      if (id.find()) {
        return position + " [trace id " + id.group() + "]";
      }
    }
    return position;
  }
}
