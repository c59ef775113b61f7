package io.millrace.broker.common;

import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import io.millrace.protocol.message.LeaderHint;

/**
 * Why a check or an operation failed. The code's outcome tells whether the operation may have taken
 * effect anyway.
 *
 * @param leaderId with {@code NOT_LEADER}, the current leader, or 0 if it is unknown
 * @param leaderTerm the term that {@code leaderId} refers to, or 0 if it is unknown
 */
public record Failure(ErrorCode code, String message, int leaderId, long leaderTerm)
    implements Status {

  public Failure(ErrorCode code, String message) {
    this(code, message, 0, 0);
  }

  /** Returns a failure that has no more specific error code. */
  public static Failure rejected(String message) {
    return new Failure(ErrorCode.REJECTED, message);
  }

  /** Returns the failure for bytes that are not what a log should contain. */
  public static Failure corrupt(String message) {
    return new Failure(ErrorCode.CORRUPT_BATCH, message);
  }

  @Override
  public ErrorInfo toInfo() {
    ErrorInfo.Builder info = Errors.info(code, message).toBuilder();
    if (leaderId != 0 || leaderTerm != 0) {
      info.setLeader(LeaderHint.newBuilder().setBrokerId(leaderId).setTerm(leaderTerm));
    }
    return info.build();
  }

  public RejectedException toException() {
    return new RejectedException(code, message);
  }
}
