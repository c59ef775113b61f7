package io.millrace.broker.log.segment;

import java.io.IOException;

/** A segment was truncated by its broker while a verifier or tool was reading it. */
public final class SegmentTruncatedException extends IOException {

  private static final long serialVersionUID = 1;

  public SegmentTruncatedException() {
    super("the segment was truncated while it was being read");
  }
}
