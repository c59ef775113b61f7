package io.millrace.tools.cli;

import java.io.FileDescriptor;
import java.io.FileOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Map;

/**
 * The outside of a command: its streams and its environment, so that tests run commands as plain
 * calls.
 *
 * @param out what a script reads; bytes, buffered, flushed by the commands
 * @param err progress and error lines
 * @param errIsTerminal whether a progress line may be overwritten in place
 */
public record Terminal(
    InputStream in,
    PrintStream out,
    PrintStream err,
    boolean errIsTerminal,
    Map<String, String> environment) {

  /** Set by bin/millrace, since Java can not ask whether standard error is a terminal. */
  private static final String STDERR_IS_TERMINAL = "MILLRACE_STDERR_TERMINAL";

  /** Whether somebody types the input. */
  public boolean inIsTerminal() {
    return in == System.in && System.console() != null;
  }

  /** Why output was lost; null if none was, or if nobody wanted more of it. */
  public IOException outFailure() {
    return out instanceof StandardOutput standard ? standard.failure() : null;
  }

  public static Terminal system() {
    var out = new StandardOutput(new FileOutputStream(FileDescriptor.out));
    var err =
        new PrintStream(new FileOutputStream(FileDescriptor.err), true, StandardCharsets.UTF_8);
    Map<String, String> environment = System.getenv();
    return new Terminal(
        System.in, out, err, "1".equals(environment.get(STDERR_IS_TERMINAL)), environment);
  }
}
