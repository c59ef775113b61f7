package io.millrace.broker.state;

/** Validates consumer group names. */
public final class GroupNames {

  public static final int MAX_CHARS = 249;

  private GroupNames() {}

  /** Returns an error message, or null if the name is valid. */
  public static String validate(String name) {
    if (name.isEmpty() || name.length() > MAX_CHARS) {
      return "group name of " + name.length() + " characters; it must have 1 to " + MAX_CHARS;
    }
    for (int i = 0; i < name.length(); i++) {
      char c = name.charAt(i);
      boolean legal =
          (c >= 'a' && c <= 'z')
              || (c >= 'A' && c <= 'Z')
              || (c >= '0' && c <= '9')
              || c == '.'
              || c == '_'
              || c == '-';
      if (!legal) {
        return "group name '"
            + name
            + "' has '"
            + c
            + "' in it; letters, digits, '.', '_' and '-' are allowed";
      }
    }
    return null;
  }
}
