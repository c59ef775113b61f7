package io.millrace.broker.log.segment;

import java.io.IOException;

/**
 * A segment, which the caller names, became shorter while it was read: its log was cut meanwhile.
 * Look at it again.
 */
public final class SegmentTruncatedException extends IOException {

  private static final long serialVersionUID = 1;

  public SegmentTruncatedException(String message, Throwable cause) {
    super(message, cause);
  }
}
