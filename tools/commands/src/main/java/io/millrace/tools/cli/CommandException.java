package io.millrace.tools.cli;

import java.util.Locale;
import org.jspecify.annotations.Nullable;

/** A command failed. The message is shown to the user, and the exit code is 1. */
public class CommandException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  public CommandException(String message) {
    super(message);
  }

  public CommandException(String message, Throwable cause) {
    super(message, cause);
  }

  public CommandException(String format, @Nullable Object... arguments) {
    super(String.format(Locale.ROOT, format, arguments));
  }
}
