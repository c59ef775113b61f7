package io.millrace.tools.cli;

import java.util.Locale;
import org.jspecify.annotations.Nullable;

/** The command line is invalid. The message is shown to the user, and the exit code is 2. */
public final class UsageException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  public UsageException(String message) {
    super(message);
  }

  public UsageException(String format, @Nullable Object... arguments) {
    super(String.format(Locale.ROOT, format, arguments));
  }
}
