package io.millrace.broker.state;

/** Which names groups and members can have. */
public final class GroupNames {

  public static final int MAX_CHARS = 249;

  private GroupNames() {}

  /** Why the name is none for a group, in words; null = it is one. */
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
