package io.millrace.broker.common;

import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.ErrorInfo;
import java.util.function.Supplier;

/**
 * Whether a check or an operation succeeded: either {@link #OK} or a {@link Failure}. This is the
 * broker's one form of an error value. In a protobuf message, it is an {@link ErrorInfo}.
 *
 * <p>Checks are chained, and the first failure wins:
 *
 * <pre>
 * if (checkLeader().andThen(() -&gt; checkSpace(batch)) instanceof Failure error) {
 *   return rejected(error);
 * }
 * </pre>
 */
public sealed interface Status permits Status.Ok, Failure {

  Status OK = new Ok();

  /** The type of {@link Status#OK}. */
  record Ok() implements Status {}

  /** Reads the field of a message. */
  static Status of(ErrorInfo info) {
    ErrorCode code = ErrorCode.of(info.getCode());
    return code == ErrorCode.NONE
        ? OK
        : new Failure(
            code, info.getText(), info.getLeader().getBrokerId(), info.getLeader().getTerm());
  }

  /** Returns the value for the field of a message. */
  default ErrorInfo toInfo() {
    return ErrorInfo.getDefaultInstance();
  }

  default ErrorCode code() {
    return ErrorCode.NONE;
  }

  default boolean isOk() {
    return this instanceof Ok;
  }

  /** Returns this status if it is a failure, and otherwise runs the next check. */
  default Status andThen(Supplier<Status> next) {
    return isOk() ? next.get() : this;
  }

  default void throwIfFailed() {
    if (this instanceof Failure error) {
      throw error.toException();
    }
  }
}
