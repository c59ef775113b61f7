package io.millrace.broker.cluster.metadata;

import static java.util.Objects.requireNonNull;

import io.millrace.common.ErrorCode;
import java.util.Locale;
import org.jspecify.annotations.Nullable;

/** A metadata command is invalid or conflicts with the current state. Nothing was changed. */
public final class CommandRejectedException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  private final ErrorCode code;

  /** Creates a rejection whose message is built with {@link String#format}. */
  public CommandRejectedException(ErrorCode code, String format, @Nullable Object... args) {
    super(String.format(Locale.ROOT, format, args), null, false, false);
    this.code = code;
  }

  /** Creates a rejection that has no more specific error code. */
  public CommandRejectedException(String format, @Nullable Object... args) {
    this(ErrorCode.REJECTED, format, args);
  }

  public static CommandRejectedException unknownTopic(String name) {
    return new CommandRejectedException(
        ErrorCode.UNKNOWN_TOPIC, "there is no topic %s; see `topic list`", name);
  }

  public static CommandRejectedException topicExists(TopicEntry topic) {
    return new CommandRejectedException(
        ErrorCode.TOPIC_EXISTS,
        "topic %s already exists: id %s, %d partitions, %d replicas",
        topic.name(),
        topic.id(),
        topic.partitions().size(),
        topic.settings().getReplicas());
  }

  public ErrorCode code() {
    return code;
  }

  /** Returns the reason for the rejection, which is never null. */
  @Override
  public String getMessage() {
    return requireNonNull(super.getMessage());
  }
}
