package io.millrace.tools.cli;

import static java.nio.charset.StandardCharsets.ISO_8859_1;
import static java.nio.charset.StandardCharsets.UTF_8;
import static java.util.Objects.requireNonNull;

import io.millrace.protocol.text.TextFiles;
import java.io.BufferedReader;
import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.InputStreamReader;
import java.io.PrintStream;
import java.util.Arrays;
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

  /** Returns whether standard output is a terminal, which only the launcher can tell. */
  public boolean outIsTerminal() {
    return "1".equals(environment.get("MILLRACE_STDOUT_TERMINAL"));
  }

  /** Prompts for a new password, or reads the first line of redirected input. */
  public String readNewPassword(String user) throws IOException {
    String password;
    if (inIsTerminal()) {
      char[] typed = requireNonNull(System.console()).readPassword("Password for %s: ", user);
      if (typed == null || !Arrays.equals(typed, System.console().readPassword("Repeat it: "))) {
        throw new CommandException("the passwords differ");
      }
      password = new String(typed);
    } else {
      // Latin-1 keeps the bytes as they are.
      String line = new BufferedReader(new InputStreamReader(in, ISO_8859_1)).readLine();
      password = line == null ? null : TextFiles.decode(line.getBytes(ISO_8859_1), "the password");
    }
    if (password == null || password.isEmpty() || !password.equals(password.strip())) {
      throw new UsageException("expected a password on standard input, without surrounding spaces");
    }
    return password;
  }

  /** Throws {@link CommandException} if output was lost for any reason but a closed pipe. */
  public void requireOutputWritten() {
    if (out instanceof StandardOutput standard && standard.failure() != null) {
      throw new CommandException(
          "standard output cannot be written: " + standard.failure().getMessage());
    }
  }
}
