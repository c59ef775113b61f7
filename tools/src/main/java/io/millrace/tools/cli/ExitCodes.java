package io.millrace.tools.cli;

/** Exit codes of every command. */
public final class ExitCodes {
  public static final int OK = 0;

  /** The command was understood and could not do all of its work. */
  public static final int FAILED = 1;

  /** The command line is wrong; nothing was done. */
  public static final int USAGE = 2;

  /** A signal stopped the command before the end of its work; what a shell reports for Ctrl-C. */
  public static final int SIGNAL = 130;

  private ExitCodes() {}
}
