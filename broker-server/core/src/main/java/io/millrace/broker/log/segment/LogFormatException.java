package io.millrace.broker.log.segment;

import java.nio.file.Path;

/** A file belongs to another log or was written by a newer version. It is left unchanged. */
public final class LogFormatException extends RuntimeException {

  private static final long serialVersionUID = 1;

  public LogFormatException(String message) {
    super(message);
  }

  /** Returns the message for any stored file whose format is too new. */
  public static String newerVersion(Path file, int stored, int supported) {
    return String.format(
        "%s has format version %s, but this release supports up to %s. Use a newer release",
        file, stored, supported);
  }
}
