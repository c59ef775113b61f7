package io.millrace.client.fake;

import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;

/** What a broker does with one request instead of answering it. */
public sealed interface Fault {

  /** Nothing wrong. */
  record None() implements Fault {}

  /** Answers the whole request with this error; nothing is applied. */
  record Reject(ErrorInfo error, int throttleMillis) implements Fault {}

  /** Answers each batch or partition with this error; nothing is applied. */
  record RejectEach(ErrorInfo error, int throttleMillis) implements Fault {}

  /** Applies and then answers each batch with this error. */
  record ApplyThenFail(ErrorInfo error) implements Fault {}

  /** Closes the connection; applied before if so stated. */
  record Drop(boolean afterApply) implements Fault {}

  /** Never answers; applied if so stated. */
  record Silence(boolean apply) implements Fault {}

  /** Applies and answers after that time. */
  record Delay(long millis, boolean applyLate) implements Fault {}

  Fault NONE = new None();

  static Fault reject(ErrorCode code) {
    return new Reject(Errors.info(code, "scripted"), 0);
  }

  static Fault rejectEach(ErrorCode code) {
    return new RejectEach(Errors.info(code, "scripted"), 0);
  }
}
