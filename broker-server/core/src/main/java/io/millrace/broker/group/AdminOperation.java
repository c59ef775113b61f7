package io.millrace.broker.group;

import static java.util.Objects.requireNonNull;

import com.google.protobuf.Message;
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
   * @param removed the members to remove
   */
  record Request(RequestHandle handle, AdminRequest header, Set<String> removed) {}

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
   * pending and is proposed again, unless it is an expiry.
   *
   * @param proposed the request that the proposal was for, or null
   */
  void onProposalResult(
      @Nullable Request proposed, long minEpoch, ProposalResult end, List<Effect> effects) {
    if (proposed == null
        || proposed != request
        || (end.stale() && proposed.header.expiry() == null)) {
      return;
    }
    request = null;
    if (end.applied()) {
      long fence = Math.max(end.index(), minEpoch);
      heldFenceEpoch = fence;
      Message response = proposed.header.response(fence, proposed.removed);
      effects.add(new Effect.Respond(proposed.handle, response));
    } else if (end.stale()) {
      heldUntilMillis = Long.MIN_VALUE;
      String text = "Group " + proposed.header.group() + " has changed since it was found idle";
      effects.add(Effect.fail(proposed.handle, ErrorCode.GROUP_ACTIVE, text));
    } else {
      ErrorInfo error = requireNonNull(end.error());
      effects.add(Effect.fail(proposed.handle, ErrorCode.of(error.getCode()), error.getText()));
    }
  }

  /**
   * Fails the pending request because this broker is no longer the coordinator.
   *
   * @param inFlight whether a proposal is in flight, which makes the outcome unknown
   */
  void end(ErrorCode code, String text, boolean inFlight, List<Effect> effects) {
    if (request != null) {
      String reason = inFlight ? text + "; the group may have been changed" : text;
      effects.add(Effect.fail(request.handle, inFlight ? ErrorCode.OUTCOME_UNKNOWN : code, reason));
      request = null;
    }
  }
}
