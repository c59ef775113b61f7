package io.millrace.broker.group;

import com.google.protobuf.Message;
import io.millrace.protocol.message.GroupDeleteRequest;
import io.millrace.protocol.message.GroupDeleteResponse;
import io.millrace.protocol.message.GroupResetRequest;
import io.millrace.protocol.message.GroupResetResponse;
import java.util.Collection;
import org.jspecify.annotations.Nullable;

/**
 * A GROUP_RESET or GROUP_DELETE request. The coordinator handles both in the same steps.
 *
 * @param removal true for a deletion, false for a reset
 * @param force whether to remove the group's members instead of rejecting the request
 * @param holdMillis how long to block joins while the admin client updates the partitions
 * @param finished the fence epoch of the operation whose hold is to end, or 0 to begin an operation
 * @param expiry the condition of a deletion that a broker has started, otherwise null
 */
public record AdminRequest(
    String group,
    boolean removal,
    boolean force,
    int holdMillis,
    long finished,
    GroupDeleteRequest.@Nullable Expiry expiry) {

  public static AdminRequest of(GroupResetRequest reset) {
    return new AdminRequest(
        reset.getGroup(),
        false,
        reset.getForce(),
        reset.getHoldMillis(),
        reset.getFinished(),
        null);
  }

  public static AdminRequest of(GroupDeleteRequest delete) {
    return new AdminRequest(
        delete.getGroup(),
        true,
        delete.getForce(),
        delete.getHoldMillis(),
        delete.getFinished(),
        delete.hasExpiry() ? delete.getExpiry() : null);
  }

  /** Builds the response to a request that has succeeded. */
  Message response(long fenceEpoch, Collection<String> removed) {
    return removal
        ? GroupDeleteResponse.newBuilder().setFenceEpoch(fenceEpoch).addAllRemoved(removed).build()
        : GroupResetResponse.newBuilder().setFenceEpoch(fenceEpoch).addAllRemoved(removed).build();
  }
}
