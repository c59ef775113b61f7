package io.millrace.broker.log.segment;

import java.io.IOException;

/** A segment's index is missing or wrong. The log rebuilds it and retries the lookup. */
public final class CorruptIndexException extends IOException {

  private static final long serialVersionUID = 1;

  private final transient LogSegment segment;

  public CorruptIndexException(LogSegment segment, String reason) {
    super("Corrupt index " + segment.index().file().path() + ": " + reason);
    this.segment = segment;
  }

  public LogSegment segment() {
    return segment;
  }
}
