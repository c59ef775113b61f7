package io.millrace.broker.group;

import com.google.protobuf.Int64Value;
import io.millrace.broker.common.Failure;
import io.millrace.common.ErrorCode;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * The pending reset or deletion of a consumer group, and its freeze. The freeze blocks joins while
 * the partitions are updated. Not thread-safe.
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

  private boolean frozen;

  /** The fence epoch that identifies the freeze, or 0 until the request is applied. */
  private long frozenFenceEpoch;

  @Nullable Request request() {
    return request;
  }

  void begin(Request begun) {
    request = begun;
    frozen = true;
    frozenFenceEpoch = 0;
  }

  boolean isFrozen() {
    return frozen;
  }

  /** Ends the freeze, unless it belongs to a later operation with another fence epoch. */
  void unfreeze(long fenceEpoch) {
    if (fenceEpoch == frozenFenceEpoch) {
      frozen = false;
    }
  }

  boolean removes(String member) {
    return request != null && request.removed.contains(member);
  }

  /**
   * Responds to the request whose proposal has finished, with the fence epoch or an error. After a
   * stale proposal the request stays pending and is proposed again, unless it is an expiry.
   *
   * @param proposed the request that the proposal was for, or null
   */
  void onProposalResult(
      @Nullable Request proposed, long minEpoch, ProposalResult end, List<Effect> effects) {
    if (proposed == null
        || proposed != request
        || (end.stale() && proposed.header.expectedEpoch().isEmpty())) {
      return;
    }
    request = null;
    if (end.applied()) {
      frozenFenceEpoch = Math.max(end.index(), minEpoch);
      effects.add(new Effect.Respond(proposed.handle, Int64Value.of(frozenFenceEpoch)));
    } else if (end.stale()) {
      frozen = false;
      String text = "Group " + proposed.header.group() + " has changed since it was found idle";
      effects.add(Effect.fail(proposed.handle, ErrorCode.GROUP_ACTIVE, text));
    } else if (end.status() instanceof Failure error) {
      frozen = false;
      effects.add(Effect.fail(proposed.handle, error.code(), error.message()));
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
