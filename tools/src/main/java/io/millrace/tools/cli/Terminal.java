package io.millrace.tools.cli;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.InputStream;
import java.io.PrintStream;
import java.util.Map;

/**
 * The standard streams and environment of a command. Tests substitute their own.
 *
 * @param out results; buffered, and UTF-8 under any locale
 * @param err progress and error messages, in UTF-8
 * @param errIsTerminal whether a progress line can be overwritten in place
 */
public record Terminal(
    InputStream in,
    PrintStream out,
    PrintStream err,
    boolean errIsTerminal,
    Map<String, String> environment) {

  /** Returns the streams and environment of this process. */
  public static Terminal system() {
    var out = new StandardOutput(new FileOutputStream(FileDescriptor.out));
    var err = new PrintStream(new FileOutputStream(FileDescriptor.err), true, UTF_8);
    // Java cannot tell whether standard error is a terminal, so the launcher sets this variable.
    boolean errIsTerminal = "1".equals(System.getenv("MILLRACE_STDERR_TERMINAL"));
    return new Terminal(System.in, out, err, errIsTerminal, System.getenv());
  }

  public boolean inIsTerminal() {
    return in == System.in && System.console() != null;
  }

  /** Throws {@link CommandException} if output was lost for any reason but a closed pipe. */
  public void requireOutputWritten() {
    if (out instanceof StandardOutput standard && standard.failure() != null) {
      throw new CommandException(
          "standard output cannot be written: " + standard.failure().getMessage());
    }
  }
}
