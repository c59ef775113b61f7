package io.millrace.broker.cluster.metadata;

import io.millrace.common.ErrorCode;
import java.util.Locale;

/** A metadata command is invalid or conflicts with the current state. Nothing was changed. */
public final class CommandRejectedException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  private final ErrorCode code;

  /** Creates a rejection whose message is built with {@link String#format}. */
  public CommandRejectedException(ErrorCode code, String format, Object... args) {
    super(String.format(Locale.ROOT, format, args), null, false, false);
    this.code = code;
  }

  /** Creates a rejection that has no more specific error code. */
  public CommandRejectedException(String format, Object... args) {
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
}
