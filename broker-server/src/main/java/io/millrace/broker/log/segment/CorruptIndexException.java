package io.millrace.broker.log.segment;

import java.io.IOException;

/** An index that is missing, damaged or not of its segment: it is made again from the segment. */
public final class CorruptIndexException extends IOException {

  private static final long serialVersionUID = 1;

  private final transient LogSegment segment;

  public CorruptIndexException(LogSegment segment, String reason) {
    super(reason);
    this.segment = segment;
  }

  public LogSegment segment() {
    return segment;
  }
}
