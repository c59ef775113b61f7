package io.millrace.broker.raft.storage;

import java.io.IOException;

/**
 * Thrown when both copies of the hard state are unreadable. The broker's replicas must be replaced.
 */
public final class HardStateLostException extends IOException {

  private static final long serialVersionUID = 1L;

  HardStateLostException(String message) {
    super(message);
  }
}
