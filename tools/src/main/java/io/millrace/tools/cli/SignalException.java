package io.millrace.tools.cli;

/**
 * A signal ended the command before its work was done; the message is the one line that the user
 * sees, and says where it stopped. Exit code 130.
 */
public final class SignalException extends CommandException {
  private static final long serialVersionUID = 1L;

  /**
   * @param where goes on after "stopped by a signal "
   */
  public SignalException(String where) {
    super("stopped by a signal " + where);
  }
}
