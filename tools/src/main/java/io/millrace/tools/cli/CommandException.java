package io.millrace.tools.cli;

/** A command can not do its work; the message is the one line that the user sees. Exit code 1. */
public class CommandException extends RuntimeException {
  private static final long serialVersionUID = 1L;

  public CommandException(String line) {
    super(line);
  }

  public CommandException(String line, Throwable cause) {
    super(line, cause);
  }
}
