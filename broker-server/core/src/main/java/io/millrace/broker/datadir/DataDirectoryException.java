package io.millrace.broker.datadir;

import java.io.IOException;
import java.nio.file.Path;

/** A data directory cannot be used. The message is one line for the operator. */
public final class DataDirectoryException extends RuntimeException {

  private static final long serialVersionUID = 1L;

  public DataDirectoryException(String message) {
    super(message);
  }

  /** Wraps an I/O error. The action is a verb such as "open". */
  public DataDirectoryException(String action, Path dataDir, IOException cause) {
    super("Cannot " + action + " data directory " + dataDir + ": " + cause, cause);
  }
}
