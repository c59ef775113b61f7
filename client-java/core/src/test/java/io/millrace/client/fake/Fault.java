package io.millrace.client.fake;

import com.google.protobuf.Message;
import io.millrace.common.ErrorCode;
import io.millrace.protocol.frame.Errors;
import io.millrace.protocol.message.ErrorInfo;
import java.util.concurrent.CompletableFuture;

/** A fault that a fake broker injects into one request. */
public sealed interface Fault {

  /** Handles the request normally. */
  record None() implements Fault {}

  /** Rejects the whole request. */
  record Reject(ErrorInfo error, int throttleMillis) implements Fault {}

  /** Rejects each batch or partition. */
  record RejectEach(ErrorInfo error, int throttleMillis) implements Fault {}

  /** Applies the request, then reports an error for each batch. */
  record ApplyThenFail(ErrorInfo error) implements Fault {}

  /** Closes the connection, optionally after applying the request. */
  record Drop(boolean afterApply) implements Fault {}

  /** Never responds, but optionally applies the request. */
  record Silence(boolean apply) implements Fault {}

  /** Sends this response instead of handling the request. */
  record Respond(Message response) implements Fault {}

  /** Responds after a delay. */
  record Delay(long millis, boolean applyLate) implements Fault {}

  /** Handles the request only after the test has completed {@code release}. */
  record Hold(CompletableFuture<?> release) implements Fault {}

  Fault NONE = new None();

  static Fault reject(ErrorCode code) {
    return new Reject(Errors.info(code, "scripted"), 0);
  }

  static Fault rejectEach(ErrorCode code) {
    return new RejectEach(Errors.info(code, "scripted"), 0);
  }
}
