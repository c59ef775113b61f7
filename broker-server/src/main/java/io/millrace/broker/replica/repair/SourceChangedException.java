package io.millrace.broker.replica.repair;

import java.io.IOException;

/**
 * Thrown when the source's log or leadership changes during a resync, which must be planned again.
 */
final class SourceChangedException extends IOException {

  private static final long serialVersionUID = 1;

  SourceChangedException(String message) {
    super(message);
  }
}
