package io.millrace.broker.group;

import static java.util.Objects.requireNonNull;

import io.millrace.common.ErrorCode;
import io.millrace.protocol.message.ErrorInfo;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The pending reset or deletion of a consumer group, and its hold. The hold blocks joins while the
 * admin client updates the partitions. Not thread-safe.
 */
final class AdminOperation {

  /**
   * A pending request.
   *
   * @param removal true for a deletion, false for a reset
   * @param removed the members to remove
   */
  record Request(RequestHandle handle, boolean removal, Set<String> removed) {}

  /** Null if no request is pending. */
  private @Nullable Request request;

  private long heldUntilMillis = Long.MIN_VALUE;

  /** The fence epoch that identifies the hold, or 0 until the request is applied. */
  private long heldFenceEpoch;

  @Nullable Request request() {
    return request;
  }

  void begin(Request begun, long heldUntil) {
    request = begun;
    heldUntilMillis = heldUntil;
    heldFenceEpoch = 0;
  }

  /** Returns the end of the hold, or {@code Long.MIN_VALUE} if there is none. */
  long heldUntilMillis() {
    return heldUntilMillis;
  }

  boolean isHeld(long nowMillis) {
    return nowMillis < heldUntilMillis;
  }

  /** Ends the hold, unless it belongs to a later operation with another fence epoch. */
  void endHold(long fenceEpoch) {
    if (fenceEpoch == heldFenceEpoch) {
      heldUntilMillis = Long.MIN_VALUE;
    }
  }

  boolean removes(String member) {
    return request != null && request.removed.contains(member);
  }

  /**
   * Responds to the request whose proposal has finished. After a stale proposal the request stays
   * pending and is proposed again.
   *
   * @param proposed the request that the proposal was for, or null
   */
  void onProposalResult(
      @Nullable Request proposed, long minEpoch, ProposalResult end, List<Effect> effects) {
    if (proposed == null || proposed != request || end.stale()) {
      return;
    }
    request = null;
    if (end.applied()) {
      long fence = Math.max(end.index(), minEpoch);
      heldFenceEpoch = fence;
      effects.add(
          new Effect.Respond(
              proposed.handle,
              proposed.removal
                  ? GroupResponses.deleted(fence, proposed.removed)
                  : GroupResponses.reset(fence, proposed.removed)));
    } else {
      ErrorInfo error = requireNonNull(end.error());
      effects.add(
          new Effect.Respond(
              proposed.handle,
              GroupResponses.error(ErrorCode.of(error.getCode()), error.getText())));
    }
  }

  /**
   * Fails the pending request because this broker is no longer the coordinator.
   *
   * @param inFlight whether a proposal is in flight, which makes the outcome unknown
   */
  void end(ErrorCode code, String text, boolean inFlight, List<Effect> effects) {
    if (request != null) {
      effects.add(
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
