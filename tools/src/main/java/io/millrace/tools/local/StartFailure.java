package io.millrace.tools.local;

import io.millrace.tools.cli.CommandException;
import java.nio.file.Path;

/** A broker that was to start and does not serve. */
final class StartFailure extends CommandException {
  private static final long serialVersionUID = 1L;

  private final String what;
  private final boolean ended;

  private StartFailure(String what, Path log, boolean ended) {
    super(what + "; its log: " + log);
    this.what = what;
    this.ended = ended;
  }

  /** Its process is gone. */
  static StartFailure ended(String what, Path log) {
    return new StartFailure(what, log, true);
  }

  /** Its process is there, and may yet serve. */
  static StartFailure late(String what, Path log) {
    return new StartFailure(what, log, false);
  }

  boolean hasEnded() {
    return ended;
  }

  /** Without the name of its log. */
  String what() {
    return what;
  }
}
