package io.millrace.broker.state;

import io.millrace.common.ErrorCode;

/**
 * What one group command did at its place in the log.
 *
 * @param error NONE = it was taken
 * @param text why not
 * @param after what the partition knows of the group behind it
 * @param started a claim found no committed offset and set one
 * @param logStartOffset at that place
 * @param highWatermark at that place
 */
public record GroupOutcome(
    ErrorCode error,
    String text,
    GroupOffsets after,
    boolean started,
    long logStartOffset,
    long highWatermark) {

  public boolean accepted() {
    return error == ErrorCode.NONE;
  }
}
