package io.millrace.broker.partition.state;

import io.millrace.common.ErrorCode;

/**
 * The effect of one consumer-group command. The offsets are those at the command's log index.
 *
 * @param error {@code NONE} if the command was accepted
 * @param text the reason for a rejection
 * @param after the group's state after the command
 * @param started true if a claim found no committed offset and applied its start policy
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

  /** Returns this outcome with an error for the sender. The command's effect stays. */
  public GroupOutcome withError(ErrorCode code, String reason) {
    return new GroupOutcome(code, reason, after, started, logStartOffset, highWatermark);
  }
}
