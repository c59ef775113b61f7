package io.millrace.inspect;

/** Writes the words of a command that a user may paste into a POSIX shell. */
public final class Shell {

  private Shell() {}

  /** Returns a word in a form that the shell takes literally. */
  public static String quote(String word) {
    return word.matches("[\\w.,:/=-]+") ? word : "'" + word.replace("'", "'\\''") + "'";
  }
}
