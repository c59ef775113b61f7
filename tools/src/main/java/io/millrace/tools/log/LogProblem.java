package io.millrace.tools.log;

import java.nio.file.Path;

/** A finding of {@code log verify} about a file or directory. */
record LogProblem(Severity severity, Path file, String text) {

  enum Severity {
    /** Stored data is missing or invalid. */
    CORRUPTION,
    /** A newer release wrote the file, so it cannot be checked. */
    NEWER_FORMAT,
    /** The broker fixes this by itself, as with a wrong index or a torn tail. */
    WARNING
  }

  boolean isError() {
    return severity != Severity.WARNING;
  }
}
