package io.millrace.broker.log.segment;

import java.nio.file.Path;

/** Durable entries are missing or corrupt and must be restored from another replica. */
public final class CorruptLogException extends RuntimeException {

  private static final long serialVersionUID = 1;

  private final long firstIndex;

  public CorruptLogException(Path file, long firstIndex, String reason) {
    super("Cannot read entry " + firstIndex + " in " + file + ": " + reason);
    this.firstIndex = firstIndex;
  }

  /** Returns the Raft index of the first missing or corrupt entry. */
  public long firstIndex() {
    return firstIndex;
  }
}
