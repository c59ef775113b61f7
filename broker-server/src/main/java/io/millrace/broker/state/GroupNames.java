package io.millrace.broker.state;

import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Validates consumer group names. */
public final class GroupNames {

  public static final int MAX_CHARS = 249;

  private static final Pattern LEGAL = Pattern.compile("[a-zA-Z0-9._-]+");

  private GroupNames() {}

  /** Returns an error message, or null if the name is valid. */
  public static @Nullable String validate(String name) {
    if (name.isEmpty() || name.length() > MAX_CHARS) {
      return "Group name has " + name.length() + " characters; it must have 1 to " + MAX_CHARS;
    }
    return LEGAL.matcher(name).matches()
        ? null
        : "Group name '" + name + "' may contain only letters, digits, '.', '_' and '-'";
  }
}
