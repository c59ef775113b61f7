package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;

/**
 * The topic or partition does not exist. The outcome is unknown only for records that may have been
 * stored before the topic was deleted.
 */
public final class UnknownTopicException extends RequestFailedException {

  private static final long serialVersionUID = 1L;

  private final String topic;
  private final boolean recreated;

  public UnknownTopicException(String topic, String message) {
    this(ErrorCode.UNKNOWN_TOPIC, topic, message, Outcome.NOT_DONE);
  }

  public UnknownTopicException(ErrorCode code, String topic, String message, Outcome outcome) {
    this(code, topic, message, outcome, false);
  }

  public UnknownTopicException(
      ErrorCode code, String topic, String message, Outcome outcome, boolean recreated) {
    super(code, message, outcome, null);
    this.topic = topic;
    this.recreated = recreated;
  }

  /** Returns whether a send failed because a new topic has the name. The next send goes there. */
  public boolean recreated() {
    return recreated;
  }

  public String topic() {
    return topic;
  }
}
