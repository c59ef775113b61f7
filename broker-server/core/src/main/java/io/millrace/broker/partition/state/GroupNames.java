package io.millrace.broker.partition.state;

import io.millrace.broker.common.Failure;
import io.millrace.broker.common.Status;
import io.millrace.common.ErrorCode;
import java.util.regex.Pattern;

/**
 * Validates group names. Native consumers and queues derive the name of a dead-letter topic from
 * theirs, so it must be fit for a topic. Kafka applications use any text, such as "shop::billing",
 * and the requests that store or administer offsets must accept that.
 */
public final class GroupNames {

  public static final int MAX_CHARS = 249;

  private static final Pattern LEGAL = Pattern.compile("[a-zA-Z0-9._-]+");

  private static final int MAX_FREE_FORM_CHARS = 512;

  private GroupNames() {}

  /** Checks that a group of any kind can have this name. */
  public static Status validateFreeForm(String name) {
    return name.isEmpty()
            || name.length() > MAX_FREE_FORM_CHARS
            || name.chars().anyMatch(Character::isISOControl)
        ? new Failure(
            ErrorCode.INVALID_GROUP_NAME,
            "Group name has %s characters; it must have 1 to %s, and no control characters"
                .formatted(name.length(), MAX_FREE_FORM_CHARS))
        : Status.OK;
  }

  /** Checks that native consumers or a queue can use this name. */
  public static Status validate(String name) {
    if (name.isEmpty() || name.length() > MAX_CHARS) {
      return new Failure(
          ErrorCode.INVALID_GROUP_NAME,
          "Group name has " + name.length() + " characters; it must have 1 to " + MAX_CHARS);
    }
    return LEGAL.matcher(name).matches()
        ? Status.OK
        : new Failure(
            ErrorCode.INVALID_GROUP_NAME,
            "Group name '" + name + "' may contain only letters, digits, '.', '_' and '-'");
  }
}
