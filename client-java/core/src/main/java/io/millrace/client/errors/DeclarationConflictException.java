package io.millrace.client.errors;

import io.millrace.common.ErrorCode;
import io.millrace.common.Outcome;

/**
 * A declared topic or queue differs in a setting that changes its meaning, and was left unchanged.
 * The code is TOPIC_EXISTS or QUEUE_EXISTS. If several settings differ, this describes the first.
 */
public final class DeclarationConflictException extends RequestFailedException {

  private static final long serialVersionUID = 1L;

  private final String setting;
  private final String declared;
  private final String actual;

  public DeclarationConflictException(
      ErrorCode code, String name, String setting, String declared, String actual) {
    super(code, message(code, name, setting, declared, actual), Outcome.NOT_DONE, null);
    this.setting = setting;
    this.declared = declared;
    this.actual = actual;
  }

  private static String message(
      ErrorCode code, String name, String setting, String declared, String actual) {
    boolean topic = code == ErrorCode.TOPIC_EXISTS;
    String queueRemedy = setting.equals("topic") ? "use a new queue" : "alter the queue";
    String remedy = topic ? "alter the topic" : queueRemedy;
    return "%s '%s' exists with %s %s, but is declared with %s; change the declaration or %s"
        .formatted(topic ? "topic" : "queue", name, setting, actual, declared, remedy);
  }

  /**
   * Returns the key of a topic setting such as "cleanup-policy", or the name of a component of
   * {@code QueueSpec} such as "ordered".
   */
  public String setting() {
    return setting;
  }

  /** Returns the value in the declaration. A time is a number of milliseconds. */
  public String declared() {
    return declared;
  }

  /** Returns the existing value. */
  public String actual() {
    return actual;
  }
}
