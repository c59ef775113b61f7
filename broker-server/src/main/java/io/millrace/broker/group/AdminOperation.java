package io.millrace.broker.group;

import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.ErrorInfo;
import java.util.List;
import java.util.Set;

/**
 * The reset or deletion of one group that an administrator waits for, and the time in which nobody
 * may join because of it.
 *
 * <p>Threads: one.
 */
final class AdminOperation {

  /**
   * What an administrator waits for.
   *
   * @param removed members that go with it
   */
  record Request(RequestHandle handle, boolean removal, Set<String> removed) {}

  /** Null = none. */
  private Request request;

  private long heldUntilMillis = Long.MIN_VALUE;

  /** The answer that the hold belongs to; 0 = none yet. */
  private long heldFenceEpoch;

  Request request() {
    return request;
  }

  void begin(Request begun, long heldUntil) {
    request = begun;
    heldUntilMillis = heldUntil;
    heldFenceEpoch = 0;
  }

  /** When the hold ends or ended; the smallest number = there was none. */
  long heldUntilMillis() {
    return heldUntilMillis;
  }

  boolean isHeld(long nowMillis) {
    return nowMillis < heldUntilMillis;
  }

  /** Only whoever was told this epoch: another one may have begun its work meanwhile. */
  void endHold(long fenceEpoch) {
    if (fenceEpoch == heldFenceEpoch) {
      heldUntilMillis = Long.MIN_VALUE;
    }
  }

  boolean removes(String member) {
    return request != null && request.removed.contains(member);
  }

  /**
   * The entry that was proposed for a request has ended; a stale one is proposed anew.
   *
   * @param proposed the request that it was for; null = none
   * @param minEpoch that the entry was given
   */
  void onProposalResult(Request proposed, long minEpoch, ProposalResult end, List<Effect> out) {
    if (proposed == null || proposed != request || end.stale()) {
      return;
    }
    request = null;
    if (end.applied()) {
      long fence = Math.max(end.index(), minEpoch);
      heldFenceEpoch = fence;
      out.add(
          new Effect.Respond(
              proposed.handle,
              proposed.removal
                  ? GroupResponses.deleted(fence, proposed.removed)
                  : GroupResponses.reset(fence, proposed.removed)));
    } else {
      ErrorInfo error = end.error();
      out.add(
          new Effect.Respond(
              proposed.handle,
              GroupResponses.error(ErrorCode.of(error.getCode()), error.getText())));
    }
  }

  /**
   * This broker coordinates no more.
   *
   * @param inFlight an entry is on its way: it may be in the log, asking again finds out
   */
  void end(ErrorCode code, String text, boolean inFlight, List<Effect> out) {
    if (request != null) {
      out.add(
          new Effect.Respond(
              request.handle,
              inFlight
                  ? GroupResponses.error(
                      ErrorCode.OUTCOME_UNKNOWN, text + "; the group may have been changed")
                  : GroupResponses.error(code, text)));
      request = null;
    }
  }
}
